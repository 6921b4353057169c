package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/crashloop"
	"github.com/millstream-io/millstream/cluster/internal/taskroom"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine/statedb"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
)

// Config configures SQL on a node. The zero value is ready to use. All nodes of a cluster should have the same configuration.
type Config struct {
	// Functions are the user-defined functions (UDFs), created with sql.Func. A node that lacks one does not run the queries that
	// call it.
	Functions []expr.Function
	// Formats returns formats to add to the built-in ones, as schemaformat.All does. It receives the node's schema registry.
	Formats func(registered.Registry) format.Formats
	// Headless is the text of a file of statements. If it is not empty, every start makes the streams, tables and queries match
	// it, and statements cannot change them.
	Headless string
	Limits   Limits
}

// Limits are the resource limits of queries. 0 means the default.
type Limits struct {
	transient.Limits

	Queries    int   // persistent queries in the cluster: sql-max-queries
	Tasks      int   // tasks of one persistent query: sql-query-tasks
	StateBytes int64 // disk space of one query's state stores, above which it is paused: sql-query-state-bytes
}

// The defaults of Limits.
const (
	DefaultQueries    = 1000
	DefaultTasks      = 4096
	DefaultStateBytes = 256 << 30
)

func (l Limits) withDefaults() Limits {
	l.Queries, l.Tasks = cmp.Or(l.Queries, DefaultQueries), cmp.Or(l.Tasks, DefaultTasks)
	l.StateBytes = cmp.Or(l.StateBytes, DefaultStateBytes)
	return l
}

// Validate reports all invalid fields at once. Headless is checked only when the node starts.
func (c *Config) Validate() error {
	faults, l := []error{expr.Check(c.Functions)}, c.Limits
	for _, limit := range []struct {
		field string
		value int64
	}{
		{"Queries", int64(l.Queries)}, {"Tasks", int64(l.Tasks)}, {"StateBytes", l.StateBytes}, {"Sessions", int64(l.Sessions)},
		{"SessionBytes", l.SessionBytes}, {"SessionTime", int64(l.SessionTime)}, {"ScanRows", int64(l.ScanRows)},
	} {
		if limit.value < 0 {
			faults = append(faults, fmt.Errorf("the limit %s is negative", limit.field))
		}
	}
	return errors.Join(faults...)
}

// Ports holds an Engine's dependencies on its node. All are required.
type Ports struct {
	System   *actors.System // runs the reconciler
	Port     broker.Port    // without ACL checks
	Guarded  broker.Port
	Client   *client.Client // without ACL checks
	Querier  topology.Querier
	Registry registered.Registry

	// Definitions lists the definitions of a kind. The channel is closed at the next change of the metadata.
	Definitions func(kind string) ([]definition.Definition, <-chan struct{})
	// Define applies all changes or none. Error for a wrong Expect: fault.ConditionFailed.
	Define func(context.Context, []definition.Change) error
	// CatchUp waits until Definitions includes everything committed before the call.
	CatchUp func(context.Context) error
	// KnowRevisions returns an error while a node has an earlier build, so that new queries cannot use the newest revision. It
	// does not block.
	KnowRevisions func() error
	// KnowPlans does the same for what needs the relational planner.
	KnowPlans func() error
	// KnowDatabaseTypes does the same for the types and plans that 0.3.0 would misread.
	KnowDatabaseTypes func() error
	// Connect returns nil on a node without connectors.
	Connect func() Connect

	// Captured lists the tables of change data capture connectors, as they were at most maxAge ago. It blocks. complete is false
	// if a connector's database did not respond.
	Captured func(ctx context.Context, maxAge time.Duration) (tables []CapturedTable, complete bool)
	// Capture has the state of those tables. It is nil on a node without connectors.
	Capture capturestate.Port

	OwnerOf func(caller.Who) definition.Owner
	// Allows checks the current ACLs, without an audit event.
	Allows func(definition.Owner, access.Operation, access.Resource) error
	// LetIn returns an error if a principal's credentials are no longer valid.
	LetIn func(*caller.Principal) error
	Note  func(audit.Event)

	Run func(context.Context, *topology.Topology) error
	// Report describes the tasks of an application, and waits only for their nodes.
	//
	// Unstable: it is for the node.
	Report func(who caller.Who, name string) (app.Report, error)
	// Fence is broker.Inner.Fence, for the leader on any node.
	//
	// Unstable: it is for the node.
	Fence func(broker.Fence, func(broker.Fenced))
	// Table returns the newest metadata. It does not block.
	//
	// Unstable: it is for the node.
	Table func() *placement.Table
	// Node is the id of this node.
	//
	// Unstable: it is for the node.
	Node record.MemberID
	// AppPauses counts the requests to pause or resume an application that have ended on this node. It does not block.
	//
	// Unstable: it is for the node.
	AppPauses func() uint64
	// Backlog reports whether an application has records to process, and gives its committed offsets as text.
	Backlog   func(context.Context, *plan.Graph) (waiting bool, offsets string, err error)
	CrashLoop *crashloop.Guard
	// AppsWithRows lists the applications that have state on this node's disk.
	AppsWithRows func() ([]string, error)
	// States holds the indexes of tables.
	States *statedb.States

	Memory   *budget.Pool    // the share of clients' queries
	Turns    *listener.Turns // their turns at the CPU; may be nil
	TaskRoom taskroom.Room

	DefaultPartitions int
	OnlyKnownTopics   bool // dead-letter topics are not created by their first record
	Logger            *slog.Logger
	Now               func() time.Time
}

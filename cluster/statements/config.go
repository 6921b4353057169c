package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/crashloop"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
)

// Config is what SQL on a member can be told. The zero value is useful. All members of a cluster should have the same.
type Config struct {
	// Functions are those of the program, made by sql.Func. A member that lacks one does not run the queries that call it.
	Functions []expr.Function
	// Formats adds to the formats that are built in, such as schemaformat.All. It gets the member's registry.
	Formats func(registered.Registry) format.Formats
	// Headless is the text of a file of statements. Where it is not empty, streams, tables and queries are made to be as it says at
	// every start, and no statement may change them.
	Headless string
	Limits   Limits
}

// Limits bound queries. 0 stands for the default.
type Limits struct {
	transient.Limits

	Queries    int   // persistent ones, in the cluster: sql-max-queries
	Tasks      int   // of one persistent query: sql-query-tasks
	StateBytes int64 // that the stores of one take on the disks; above it the query is paused: sql-query-state-bytes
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

// Validate reports every fault of the configuration at once. Headless is looked at when the member starts.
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

// Ports is the member as an Engine knows it. All are needed.
type Ports struct {
	System   *actors.System // runs the reconciler
	Port     broker.Port    // not guarded
	Guarded  broker.Port
	Client   *client.Client // not guarded
	Querier  topology.Querier
	Registry registered.Registry

	// Definitions lists those of a kind. The channel closes at the next table of the metadata.
	Definitions func(kind string) ([]definition.Definition, <-chan struct{})
	// Define makes all changes or none. Error for a wrong Expect: fault.ConditionFailed.
	Define func(context.Context, []definition.Change) error
	// CatchUp waits until Definitions has all that was decided before.
	CatchUp func(context.Context) error
	// KnowRevisions says why a new query cannot have the newest revision yet: a member has an earlier build. It does not block.
	KnowRevisions func() error

	OwnerOf func(caller.Who) definition.Owner
	// Allows decides by the rules of now, and tells no audit.
	Allows func(definition.Owner, access.Operation, access.Resource) error
	// LetIn says whether a login still holds.
	LetIn func(*caller.Principal) error
	Note  func(audit.Event)

	Run func(context.Context, *topology.Topology) error
	// Backlog reports whether an application has records to process, and gives its committed offsets as text.
	Backlog   func(context.Context, *plan.Graph) (waiting bool, offsets string, err error)
	CrashLoop *crashloop.Guard
	// AppsWithRows names the applications that have rows on the disk of this member.
	AppsWithRows func() ([]string, error)

	DefaultPartitions int
	OnlyKnownTopics   bool // topics for dead letters are not made by their first record
	Logger            *slog.Logger
	Now               func() time.Time
}

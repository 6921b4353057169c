package runner

import (
	"context"
	"errors"
	"regexp"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// Attempt holds everything that one attempt of a task needs. The calls for a whole connector take an Attempt too, and say which
// fields they read.
//
// A sink's tasks divide the partitions by task number, and commit to the group Group(name) without being its members. The
// application under which the tasks are placed must therefore have another name: such commits to an application's group are
// rejected.
type Attempt struct {
	Port   Port
	Plugin connect.Plugin
	// Task has the connector's name, the logger and the clock too. Its Cluster is set here.
	Task connect.Task

	Transform  connect.Step      // nil: none
	Chain      *transform.Chain  // of Transform, for Describe and its warnings; may be nil
	Key, Value connect.Converter // this attempt's own

	// Rows returns the reader that replaces the converters for a topic, or nil if the converters apply. Rows may be nil.
	Rows func(topic string) RowReader

	Topics  []string       // that a sink reads; it waits for those that do not exist yet
	Pattern *regexp.Regexp // instead of Topics; the caller anchors it

	Errors   Errors
	Creation Creation

	// Epoch is that of the placement. It is higher for each later attempt of any task of the connector.
	Epoch uint64
	// Left returns the connectors that have left topics behind, by topic. It may be nil.
	Left func() map[string]string
	// Upgraded means that the node's previous run was with an earlier release.
	Upgraded bool
	// Producer is that of the placement. Its epoch serves one call of Run: a source that has returned has to be placed again.
	Producer host.Producer
	// Peers are the producers of the connector's other tasks, from the same table. A change of the settings or of the number of
	// tasks must place all tasks again in one step, so that the first new task to start fences all old ones.
	Peers []host.Producer
	// Retired are the last producers of tasks that the connector no longer has. A producer that is missing here is still fenced
	// if it has ever written an offset row.
	Retired []host.Producer

	// Routed gets the topics of each record before and after Transform, before it is written. It may block, or be nil.
	// Its error ends the attempt.
	Routed func(ctx context.Context, from, to string) error
	// Copied gets the topics that are compacted or have change events, before a sink sends their first records, and again until it
	// returns true. It may block, or be nil.
	Copied func(context.Context, []*placement.Topic) bool
	// WarnsOfFiltered reports whether a sink may keep the rows of a topic by key, and FilteredKey does not accept stale ones. It may be nil.
	WarnsOfFiltered func(topic string) bool
	// WarnsOfRekeyed is the same for transform.RekeyedKey.
	WarnsOfRekeyed func(topic string) bool
	// IDFields are the fields of values by which the settings identify a sink's rows.
	IDFields []string
	// Upserts reports whether such a sink may replace a row with a plain record of a topic that is not compacted. It may be nil.
	Upserts func(hasKey bool) bool
	// Reading is like Copied for all topics that a sink opens.
	Reading func(context.Context, []*placement.Topic) bool
	// Unordered means that a sink's target keeps partitions apart, so that added partitions hold no record back.
	Unordered bool
	// Refill describes a topic in which a sink has missed records. It may block, or be nil.
	Refill func(context.Context, *placement.Topic) Refill

	// Schemas and Audited serve a mirror.
	Schemas SchemaAccess
	Audited Audited

	// Comparisons may be nil.
	Comparisons *Comparisons

	// Allow is called before the first use of a topic or a group, except the offsets topic. nil allows all. Its error ends the
	// attempt, but a topic that only matches Pattern is skipped instead.
	Allow func(use Use, name string) error
	// Owner is the user for whom Allow decides. A mirror stores it with the settings of a stream that act for a user.
	Owner definition.Owner
	// MayWrite is like Allow for WriteTopic, but a denial does not end the attempt. nil allows all.
	MayWrite func(topic string) bool
	// Scrub takes secrets out of the reason of a dead letter. It may be nil.
	Scrub func(string) string
	// Memory is the share that the attempt and its plugin buffer in. It may be nil.
	Memory *budget.Pool
	// Progress may be nil, and may serve one attempt after the other.
	Progress *Progress
	// Committed is called whenever records have been durably processed. It may be nil.
	Committed func()
}

// RowReader reads the results of SQL with the types of the catalog. dayFirst means that it has read a date's text with the day
// first. Errors are as those of a connect.Converter.
type RowReader func(key, value []byte, headers []record.Header) (k, v data.Value, dayFirst bool, err error)

// ErrTooLarge is in the chain of the error about a record that its topic does not take.
var ErrTooLarge = errors.New("the record is too large")

// Port is the cluster: a broker.Inner that reaches the partitions and groups of all nodes.
type Port interface {
	broker.Port
	broker.Mirrors
	// Table is the newest metadata.
	Table() *placement.Table
	// Fence makes a partition reject older epochs of a producer.
	Fence(f broker.Fence, done func(broker.Fenced))
}

// Errors says what becomes of a bad record. The zero value sends it to DeadLetterTopic(name).
type Errors struct {
	Fatal bool   // errors.tolerance=none: it ends the attempt with connect.ErrFatal
	Topic string // of the dead letters
	// Written says that the user has set errors.tolerance explicitly. Only then may a change event become a dead letter.
	Written bool
	// Skips become dead letters without reaching the sink, whatever the other fields say.
	Skips []Skip
}

// Creation says how missing topics are created. Zero means the cluster's default.
type Creation struct {
	Partitions, Replicas int
	Settings             map[string]string // Kafka's keys; not for dead letters
	Never                bool              // a missing topic is a retriable error; dead letter and offsets topics are still created
	Groups               []CreationGroup   // the first group that matches a topic applies instead
}

// CreationGroup says how a group of topics is created (KIP-158).
type CreationGroup struct {
	Creation
	Takes func(topic string) bool
}

// Use is what a connector is about to do with a topic or a group.
type Use uint8

// The uses.
const (
	ReadTopic Use = iota
	WriteTopic
	CreateTopic
	AlterTopic // more partitions, or other settings
	ReadGroup  // includes committing

	// A mirror continues without these, so their denial does not end the attempt.
	MirrorGroup // the error for the group of a sink is mirror.ErrGroupInUse
	MirrorACLs
	MirrorQuotas
	DescribeCluster
	PlanTopic // all that a mirror does with a topic, checked by a dry run
	DescribeTopic
	BindSubject  // give a stream this NATS subject
	WriteSubject // send messages to it
)

// StopTime is how long Run takes at most after its context has ended, if the plugin honours its context.
const StopTime = 6 * time.Second

// ErrFenced is in the chain of Run's error when a newer attempt has taken over, or the epoch has served an attempt already.
var ErrFenced = errors.New("a newer attempt of the task has begun")

// Group names the group of a sink.
func Group(connector string) string { return "connect-" + connector }

// PositionsTopic names the topic of a source's offsets.
func PositionsTopic(connector string) string { return "connect-" + connector + "-positions" }

// DeadLetterTopic names where bad records go unless Errors says otherwise.
func DeadLetterTopic(connector string) string { return "connect-" + connector + "-dead-letter" }

// Positions holds a connector's offsets: source offsets for a source, committed offsets for a sink.
type Positions struct {
	Source []connect.Position // ascending by Where. To alter: Gone deletes one
	Sink   []connect.Place    // the next offset to read, ascending by partition. To alter: a negative Offset deletes one
}

// Previewed is one record of a preview.
type Previewed struct {
	// Before is the record as the source has read it, or as the sink's converters have. After is what the transforms make of it.
	Before, After connect.Record
	Key, Value    []byte // in the topic: what a source would write, what a sink has read
	Filtered      bool
	Err           error // why it would be a dead letter
}

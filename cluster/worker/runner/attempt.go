package runner

import (
	"errors"
	"regexp"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Attempt is all that one life of a task needs. The calls for a whole connector take one too, and say which fields they read.
//
// A sink's tasks share partitions by their numbers, and commit to the group Group(name) without being its members. So the application
// under which tasks are placed may have any name but that one: commits to a group that is named as an application are refused.
type Attempt struct {
	Port   Port
	Plugin connect.Plugin
	// Task has the connector's name, the logger and the clock too. Its Cluster is set here.
	Task connect.Task

	Transform  connect.Step      // nil: none
	Key, Value connect.Converter // this life's own

	// Rows finds what reads a topic in the place of the converters; nil where they read it. It may be nil.
	Rows func(topic string) RowReader

	Topics  []string       // that a sink reads; those that are not there yet are waited for
	Pattern *regexp.Regexp // instead of Topics; the caller anchors it

	Errors   Errors
	Creation Creation

	// Epoch is that of the placement. It is higher for each later life of any task of the connector.
	Epoch uint64
	// Producer is that of the placement. Its epoch serves one call of Run: a source that has returned has to be placed anew.
	Producer host.Producer
	// Peers are the producers of the connector's other tasks, from the same table. A change of the settings or of the number of
	// tasks has to place all tasks anew in one step, so that whichever begins first shuts out all that were before.
	Peers []host.Producer
	// Retired are the producers of tasks that the connector has no more, as they were placed last. One that is missing here is shut
	// out all the same if it has ever written a row.
	Retired []host.Producer

	// Allow is asked before a topic or a group is first used, but for the topic of positions. nil allows all. Its error ends the life;
	// a topic that only matches Pattern is left out instead.
	Allow func(use Use, name string) error
	// Scrub takes secrets out of the reason of a dead letter. It may be nil.
	Scrub func(string) string
	// Progress may be nil, and may serve one life after the other.
	Progress *Progress
	// Committed is called whenever records are done with for good. It may be nil.
	Committed func()
}

// RowReader reads the results of SQL with the types of the catalog. Errors are as those of a connect.Converter.
type RowReader func(key, value []byte) (k, v data.Value, err error)

// ErrTooLarge is in the chain of the error about a record that its topic does not take.
var ErrTooLarge = errors.New("the record is too large")

// Port is the cluster: a broker.Inner that leads to the partitions and groups of all members.
type Port interface {
	broker.Port
	// Table is the newest metadata.
	Table() *placement.Table
	// Fence shuts out older epochs of a producer.
	Fence(f broker.Fence, done func(broker.Fenced))
}

// Errors says what becomes of a bad record. The zero value sends it to DeadLetterTopic(name).
type Errors struct {
	Fatal bool   // errors.tolerance=none: it ends the life with connect.ErrFatal
	Topic string // of the dead letters
	// Written says that the user has set errors.tolerance. Only then may the change of a row become a dead letter.
	Written bool
}

// Creation is how missing topics are made. Zero leaves a number to the cluster.
type Creation struct {
	Partitions, Replicas int
	Settings             map[string]string // Kafka's keys; not for dead letters
	Never                bool              // a missing topic is an error that may pass; dead letters and positions are made all the same
	Groups               []CreationGroup   // the first that takes a topic counts instead
}

// CreationGroup is how some topics are made.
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
	ReadGroup  // which is to commit, too
)

// StopTime is how long Run takes at most after its context has ended, if the plugin heeds its own.
const StopTime = 6 * time.Second

// ErrFenced is in the chain of Run's error when a newer life has taken over, or the epoch has served a life already.
var ErrFenced = errors.New("a newer life of the task has begun")

// Group names the group of a sink.
func Group(connector string) string { return "connect-" + connector }

// PositionsTopic names the topic of a source's positions.
func PositionsTopic(connector string) string { return "connect-" + connector + "-positions" }

// DeadLetterTopic names where bad records go unless Errors says otherwise.
func DeadLetterTopic(connector string) string { return "connect-" + connector + "-dead-letter" }

// Positions is how far a connector has come. A source has the first, a sink the second.
type Positions struct {
	Source []connect.Position // ascending by Where. To alter: Gone forgets one
	Sink   []connect.Place    // the next offset to read, ascending by partition. To alter: a negative Offset forgets one
}

// Previewed is one record of a preview.
type Previewed struct {
	// Before is the record as the source has read it, or as the sink's converters have. After is what the transforms make of it.
	Before, After connect.Record
	Key, Value    []byte // in the topic: what a source would write, what a sink has read
	Filtered      bool
	Err           error // why it would be a dead letter
}

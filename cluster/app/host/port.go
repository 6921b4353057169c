package host

import (
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Port is a host's interface to the cluster of its applications. Calls return at once. done runs exactly once, on any goroutine,
// and must not block. Calls without done respond from memory.
type Port interface {
	Topics
	Records
	Positions
	Transactions
	Placement
}

// Topics are the topics that applications read, write and own.
type Topics interface {
	// Topic describes a topic, or returns false if it does not exist.
	Topic(who caller.Who, name string) (Topic, bool)
	// TopicNames lists all topics, ascending.
	TopicNames(who caller.Who) []string
	// CreateTopics creates topics; one error for each, in their order.
	CreateTopics(who caller.Who, t []NewTopic, deadline time.Time, done func([]error))
	// Retain sets how long topics keep their records; one error for each, in their order.
	Retain(who caller.Who, t []Retention, deadline time.Time, done func([]error))
	// DeleteTopics removes topics; one error for each, in their order.
	DeleteTopics(who caller.Who, names []string, deadline time.Time, done func([]error))
}

// Topic is what a host needs to know of a topic.
type Topic struct {
	Partitions  int
	RetentionMs int64 // KeepAll: for ever
	LimitsSize  bool  // retention.bytes applies to it
	IsOpaque    bool  // its settings cannot be read, so it may have any retention
}

// hasRetention reports whether the topic is known to delete records by their age or by its size.
func (t Topic) hasRetention() bool { return t.RetentionMs != KeepAll || t.LimitsSize }

// KeepAll is the unlimited retention.
const KeepAll = -1

// NewTopic requests a topic. Partitions -1 means the cluster's default. Configs has Kafka's keys.
type NewTopic struct {
	Name       string
	Partitions int
	Configs    map[string]string
}

// Retention is how long a topic is to keep its records, in milliseconds.
type Retention struct {
	Topic       string
	RetentionMs int64
}

// Partition names a partition.
type Partition struct {
	Topic  string
	Number record.Partition
}

// Records reads and writes partitions.
type Records interface {
	// Fetch reads from a partition, and waits for records until the deadline.
	Fetch(who caller.Who, f Fetch, deadline time.Time, done func(Fetched))
	// Produce adds a batch to a partition, durably. The port owns the frame from the call on.
	Produce(who caller.Who, p Produce, deadline time.Time, done func(Produced))
	// Fence makes a partition reject a producer's batches with a lower epoch, and returns the log end offset at that moment.
	Fence(who caller.Who, f Fence, deadline time.Time, done func(Fenced))
	// Bounds returns the start and end offsets of partitions, in the order of the request.
	Bounds(who caller.Who, p []Partition, deadline time.Time, done func([]Bounds))
	// Trim deletes the records of a partition before an offset.
	Trim(who caller.Who, p Partition, before record.Offset, deadline time.Time, done func(error))
	// Damage returns the first offset after a known damaged range that contains an offset.
	Damage(who caller.Who, p Partition, at record.Offset) (to record.Offset, found bool)
}

// Forgetter is a Port that keeps state for each Producer.
type Forgetter interface {
	// Forget reports that a producer's task attempt has ended. Its last batches may still arrive. It does not block.
	Forget(Producer)
}

// Fetch requests whole batches from an offset on: at most MaxBytes, but at least one batch.
type Fetch struct {
	Partition
	From      record.Offset
	MaxBytes  int
	Committed bool // isolation level read_committed
	Changelog bool // a state store is restored from it
}

// Fetched is the response to Fetch. Batches are read-only, and valid until Release, which is called once, also with an error.
type Fetched struct {
	Batches       [][]byte
	HighWatermark record.Offset
	LastStable    record.Offset
	Pending       bool // the records are on their way from the object store
	Release       func()
	Err           error
}

// Produce is one batch with state.FrameRoom free bytes in front.
type Produce struct {
	Partition
	Frame           []byte
	TransactionalID string // of a batch that belongs to a transaction

	TopicID record.TopicID // see TopicIDs; only the port of a node checks it
}

// Produced is the response to Produce, with the offset of the batch's first record.
type Produced struct {
	Base record.Offset
	Err  error
}

// Fence makes a partition reject older epochs of a producer.
type Fence struct {
	Partition
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
	OnlyLook bool // only return the offsets, and fence nothing
}

// Fenced is the response to Fence. End is after everything that an older epoch has written.
type Fenced struct {
	Start, End record.Offset
	Tombstones record.Offset // below it, compaction may have removed tombstones
	Topic      record.TopicID
	Err        error
}

// Bounds are the offsets at which a partition begins and ends.
type Bounds struct {
	Start, End record.Offset
	Stable     record.Offset    // the last stable offset
	Growth     placement.Growth // Apache Kafka does not say
	Err        error
}

// Positions stores the committed offsets of applications, in consumer groups named after them.
type Positions interface {
	// Committed reads a group's committed offsets, in the order of parts; nil parts means all.
	Committed(who caller.Who, group string, parts []Partition, deadline time.Time, done func(Committed))
	// Commit stores offsets. A generation below an earlier one is rejected with fault.IllegalGeneration.
	Commit(who caller.Who, c Commit, deadline time.Time, done func(error))
	// Groups lists all groups.
	Groups(who caller.Who, deadline time.Time, done func(Groups))
}

// Position is a committed offset. Offset is -1 if there is none.
type Position struct {
	Partition
	Offset      record.Offset
	LeaderEpoch record.Epoch
	Note        string
	Generation  int32 // under which it was committed
	Unstable    bool  // an open transaction is about to change it (KIP-447)
	Guarded     bool  // the group itself rejects the commits of former attempts, and keeps no Generation
}

// Committed is the response to Positions.Committed.
type Committed struct {
	Positions []Position
	Err       error
}

// Commit stores offsets of a group under one generation.
type Commit struct {
	Group      string
	Generation int32
	Positions  []Position
	Within     *Transactor // nil: outside a transaction
}

// Groups is the response to Positions.Groups.
type Groups struct {
	Names []string
	Err   error
}

// Transactions commits batches and offsets atomically. A transaction begins with its first batch or offset.
type Transactions interface {
	// Upgrading returns an error while a node runs a build without transactions. It does not block.
	Upgrading() error
	// TakeOver fences the previous producers of a transactional id, and responds when their open transaction has ended.
	TakeOver(who caller.Who, id string, timeout time.Duration, deadline time.Time, done func(Transactor, error))
	// End commits or aborts, and responds when the result is visible to consumers. It returns the producer of the next
	// transaction, whose sequence numbers start at 0. It may be retried.
	End(who caller.Who, t Transactor, commit bool, deadline time.Time, done func(next Transactor, err error))
	// Open names the transactional ids that have a transaction open.
	Open(who caller.Who, deadline time.Time, done func(ids []string, err error))
	// Abort aborts the open transaction of an id, and fences its producer.
	Abort(who caller.Who, id string, deadline time.Time, done func(error))
}

// Transactor is the producer of one transaction.
type Transactor struct {
	ID       string
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
}

// Placement assigns tasks to hosts. Its implementation decides for all hosts of an application, and calls Host.Changed after a
// change.
type Placement interface {
	// App returns the table's entry for an application. The pointer stays the same until the entry changes.
	App(name string) *placement.App
	// Offer sends this host's heartbeat for an application. done gets the revision that the lease renewal requires.
	Offer(who caller.Who, o placement.Offer, deadline time.Time, done func(revision uint64, err error))
	// Pause pauses or resumes an application on all hosts. App shows the change when done is called.
	Pause(who caller.Who, app string, paused bool, deadline time.Time, done func(error))
	// Hold keeps all hosts from running an application until a time. Error if a host runs it: fault.NonEmptyGroup.
	Hold(who caller.Who, app string, until, deadline time.Time, done func(error))
	// Clear removes all tasks of an application from the table.
	Clear(who caller.Who, app string, deadline time.Time, done func(error))
}

// Placed is an attempt of a task that the table has placed on this host.
type Placed struct {
	App      string
	Task     string // "<sub>_<partition>"
	Epoch    uint64
	Producer Producer
}

// Producer identifies the producer of a task attempt's batches. An epoch serves one attempt. Former, if not 0, is the task's
// previous producer, whose batches may still arrive.
type Producer struct {
	ID     record.ProducerID
	Epoch  record.ProducerEpoch
	Former record.ProducerID
}

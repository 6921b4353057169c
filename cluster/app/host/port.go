package host

import (
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Port is what a host takes of the cluster that its applications belong to. Calls return at once; done runs exactly
// once, on any goroutine, and must not block. Calls without done answer from memory.
type Port interface {
	Topics
	Records
	Positions
	Transactions
	Placement
}

// Topics are the topics that applications read, write and own.
type Topics interface {
	// Topic tells of a topic; false where there is none.
	Topic(who caller.Who, name string) (Topic, bool)
	// TopicNames lists all topics, ascending.
	TopicNames(who caller.Who) []string
	// CreateTopics makes topics; one error for each, in their order.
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
}

// KeepAll is the retention of records that never go.
const KeepAll = -1

// NewTopic asks for a topic; Partitions -1 leaves their number to the cluster. Configs are Kafka's keys.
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

// Records are what is in partitions.
type Records interface {
	// Fetch reads from a partition, and waits for records until the deadline.
	Fetch(who caller.Who, f Fetch, deadline time.Time, done func(Fetched))
	// Produce adds a batch to a partition, durably. The port owns the frame from the call on.
	Produce(who caller.Who, p Produce, deadline time.Time, done func(Produced))
	// Fence refuses batches of a producer with a lower epoch from then on, and tells where the log ended then.
	Fence(who caller.Who, f Fence, deadline time.Time, done func(Fenced))
	// Bounds tells where partitions begin and end, in the order asked.
	Bounds(who caller.Who, p []Partition, deadline time.Time, done func([]Bounds))
	// Trim deletes the records of a partition before an offset.
	Trim(who caller.Who, p Partition, before record.Offset, deadline time.Time, done func(error))
	// Damage tells how far the damage reaches that is known at an offset: the first offset behind it.
	Damage(who caller.Who, p Partition, at record.Offset) (to record.Offset, found bool)
}

// Forgetter is a Port that keeps something for each Producer.
type Forgetter interface {
	// Forget tells that the life of a producer is over. Its last batches may still come. It does not block.
	Forget(Producer)
}

// Fetch asks for whole batches from an offset on: MaxBytes at most, but one at least.
type Fetch struct {
	Partition
	From      record.Offset
	MaxBytes  int
	Committed bool // leave out what transactions have not committed
	Changelog bool // rows are restored from it
}

// Fetched answers Fetch. Batches are read-only, and valid until Release, which is called once, also with an error.
type Fetched struct {
	Batches       [][]byte
	HighWatermark record.Offset
	LastStable    record.Offset
	Release       func()
	Err           error
}

// Produce is one batch with state.FrameRoom free bytes in front.
type Produce struct {
	Partition
	Frame           []byte
	TransactionalID string // of a batch that belongs to a transaction
}

// Produced answers Produce: the offset of the batch's first record.
type Produced struct {
	Base record.Offset
	Err  error
}

// Fence shuts older epochs of a producer out of a partition.
type Fence struct {
	Partition
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
	OnlyLook bool // shut nobody out, and answer as if
}

// Fenced answers Fence: End is behind all that an older epoch has written.
type Fenced struct {
	Start, End record.Offset
	Tombstones record.Offset // below it compaction may have taken deletions
	Topic      record.TopicID
	Err        error
}

// Bounds are the offsets at which a partition begins and ends.
type Bounds struct {
	Start, End record.Offset
	Stable     record.Offset // where it ends for a reader of committed records
	Err        error
}

// Positions are how far applications have come. They are those of consumer groups, named as the application.
type Positions interface {
	// Committed reads positions of a group, in the order asked; nil parts means all that there are.
	Committed(who caller.Who, group string, parts []Partition, deadline time.Time, done func(Committed))
	// Commit stores positions. A generation below one that was seen is refused with fault.IllegalGeneration.
	Commit(who caller.Who, c Commit, deadline time.Time, done func(error))
	// Groups names the groups that there are.
	Groups(who caller.Who, deadline time.Time, done func(Groups))
}

// Position is one committed position; Offset is -1 where there is none.
type Position struct {
	Partition
	Offset      record.Offset
	LeaderEpoch record.Epoch
	Note        string
	Generation  int32 // under which it was committed
	Unstable    bool  // an open transaction is about to move it
	Guarded     bool  // the group itself refuses the commits of former lives, and keeps no Generation
}

// Committed answers Positions.Committed.
type Committed struct {
	Positions []Position
	Err       error
}

// Commit stores positions of a group under one generation.
type Commit struct {
	Group      string
	Generation int32
	Positions  []Position
	Within     *Transactor // nil: they count at once
}

// Groups answers Positions.Groups.
type Groups struct {
	Names []string
	Err   error
}

// Transactions make batches and positions count together. One begins with the first of them.
type Transactions interface {
	// Upgrading says why there can be none yet: a member has a build without them. It does not block.
	Upgrading() error
	// TakeOver fences who had a transactional id before, and answers when what they have left open has ended.
	TakeOver(who caller.Who, id string, timeout time.Duration, deadline time.Time, done func(Transactor, error))
	// End commits or aborts, and is answered when readers see that. It tells who writes the next transaction, whose sequences
	// begin at 0. It may be asked again.
	End(who caller.Who, t Transactor, commit bool, deadline time.Time, done func(next Transactor, err error))
	// Open names the transactional ids that have a transaction open.
	Open(who caller.Who, deadline time.Time, done func(ids []string, err error))
	// Abort aborts the open transaction of an id, and fences its producer.
	Abort(who caller.Who, id string, deadline time.Time, done func(error))
}

// Transactor is who writes one transaction.
type Transactor struct {
	ID       string
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
}

// Placement is where tasks live. Whoever is behind it decides, over all hosts of an application; the host hears of it by
// Host.Changed.
type Placement interface {
	// App is what the table says of an application; the same pointer until that changes.
	App(name string) *placement.App
	// Offer says all that this host has to say of an application. done gets the revision that a lease begins with.
	Offer(who caller.Who, o placement.Offer, deadline time.Time, done func(revision uint64, err error))
	// Pause has all hosts of an application take no records, or go on. App tells it when done is called.
	Pause(who caller.Who, app string, paused bool, deadline time.Time, done func(error))
	// Hold keeps all hosts from running an application until a time. Error where one does: fault.NonEmptyGroup.
	Hold(who caller.Who, app string, until, deadline time.Time, done func(error))
	// Clear takes all tasks of an application off the table.
	Clear(who caller.Who, app string, deadline time.Time, done func(error))
}

// Placed is a life of a task that the table has placed on this host.
type Placed struct {
	App      string
	Task     string // "<sub>_<partition>"
	Epoch    uint64
	Producer Producer
}

// Producer is what the batches of a task's life carry. An epoch serves one life. Former, where it is not 0, is a producer
// that the task had before and whose batches may still arrive.
type Producer struct {
	ID     record.ProducerID
	Epoch  record.ProducerEpoch
	Former record.ProducerID
}

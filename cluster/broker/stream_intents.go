package broker

import (
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

// Streams is the part of Port that sees a partition as a stream: records by subject, publishes that depend on what is there,
// and queues. Every partition of a topic that is not internal is one. Package stream tells what each request means. Beside
// its errors there are those of finding the leader, and fault.UnsupportedVersion while a member has a build without streams.
type Streams interface {
	// Publish is tried once, as Produce is. Calls of one goroutine keep their order.
	Publish(at At, p stream.Publish, done func(stream.Published, error))
	DescribeStream(at At, q stream.Describe, done func(stream.Description, error))
	// FindRecords reads what the index finds, up to MaxAnswerBytes and at least one record.
	FindRecords(at At, q stream.Find, done func(FoundRecords, error))
	PurgeStream(at At, p stream.Purge, done func(stream.Removed, error))
	// RemoveRecord with Erase is refused with fault.UnsupportedVersion while a member has a build that does not erase, and has the
	// errors of partition.Erase.
	RemoveRecord(at At, r stream.Remove, done func(stream.Removed, error))

	PutQueue(at At, p stream.PutQueue, done func(stream.Put, error))
	DeleteQueue(at At, d stream.DeleteQueue, done func(stream.Done, error))
	PauseQueue(at At, p stream.PauseQueue, done func(queue.Description, error))
	ResetQueue(at At, r stream.ResetQueue, done func(queue.Description, error))
	DescribeQueues(at At, q stream.DescribeQueues, done func(stream.Queues, error))
	// ListQueues names the queues of all topics, but the transient ones, by name, topic and partition. It makes nothing:
	// a cluster that never had a queue answers at once.
	ListQueues(who Who, deadline time.Time, done func([]stream.Listed, error))

	// Take hands records out. The deadline must lie behind the wait. The returned function ends the wait early: done still
	// runs, and may bring records, which the caller delivers or settles as queue.Unsent.
	Take(at At, t stream.Take, done func(Taken, error)) (cancel func())
	// Settle keeps its order with the later calls of the same goroutine, as long as the leader stays.
	Settle(at At, s stream.Settle, done func(stream.Done, error))
}

// MaxAnswerBytes bounds the records of one Taken or FoundRecords.
const MaxAnswerBytes = 4 << 20

// At says who asks which stream, and until when. The topic is named by TopicID where that is not zero, else by Topic.
type At struct {
	Who       Who
	Topic     string
	TopicID   record.TopicID
	Partition record.Partition
	Deadline  time.Time
}

// FoundRecords answers FindRecords. The records are read-only, and may be kept.
type FoundRecords struct {
	Records []record.Record
	More    int64
}

// Taken answers Take: Records[i] is what Deliveries[i] hands out. They are read-only, and may be kept.
type Taken struct {
	stream.Taken
	Records []record.Record
}

package broker

import (
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

// Streams is the part of Port that treats a partition as a stream: records by subject, conditional publishes, and queues. Every
// partition of a non-internal topic is a stream. Package stream documents each request and its errors. In addition there are the
// errors of finding the leader, and fault.UnsupportedVersion while any node runs a build without streams.
type Streams interface {
	// Publish is not retried, like Produce. Calls from one goroutine keep their order.
	Publish(at At, p stream.Publish, done func(stream.Published, error))
	DescribeStream(at At, q stream.Describe, done func(stream.Description, error))
	// FindRecords reads what the index finds, up to MaxAnswerBytes and at least one record.
	FindRecords(at At, q stream.Find, done func(FoundRecords, error))
	PurgeStream(at At, p stream.Purge, done func(stream.Removed, error))
	// RemoveRecord with Erase has the errors of partition.Erase, and fails with fault.UnsupportedVersion while any node runs a
	// build without erasure.
	RemoveRecord(at At, r stream.Remove, done func(stream.Removed, error))

	PutQueue(at At, p stream.PutQueue, done func(stream.Put, error))
	DeleteQueue(at At, d stream.DeleteQueue, done func(stream.Done, error))
	PauseQueue(at At, p stream.PauseQueue, done func(queue.Description, error))
	ResetQueue(at At, r stream.ResetQueue, done func(queue.Description, error))
	DescribeQueues(at At, q stream.DescribeQueues, done func(stream.Queues, error))
	// ListQueues lists the queues of all topics except transient queues, sorted by name, topic and partition. It creates nothing:
	// a cluster that never had a queue responds at once.
	ListQueues(who Who, deadline time.Time, done func([]stream.Listed, error))

	// Take delivers records from a queue. The deadline must be after the end of the wait. The returned function ends the wait
	// early. done still runs then, and may carry records, which the caller must deliver or settle as queue.Unsent.
	Take(at At, t stream.Take, done func(Taken, error)) (cancel func())
	// Settle keeps its order with the later calls of the same goroutine, as long as the leader stays.
	Settle(at At, s stream.Settle, done func(stream.Done, error))
}

// MaxAnswerBytes bounds the records of one Taken or FoundRecords.
const MaxAnswerBytes = 4 << 20

// At is the caller, the target stream and the deadline of a request. TopicID names the topic if it is not zero, else Topic does.
type At struct {
	Who       Who
	Topic     string
	TopicID   record.TopicID
	Partition record.Partition
	Deadline  time.Time
}

// FoundRecords is the response to FindRecords. The records are read-only, and may be kept.
type FoundRecords struct {
	Records []record.Record
	More    int64
}

// Taken is the response to Take: Records[i] is the record of Deliveries[i]. The records are read-only, and may be kept.
type Taken struct {
	stream.Taken
	Records []record.Record
}

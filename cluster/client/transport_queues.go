package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// QueueTransport is a Transport that serves queues. It is a separate interface so that existing Transport implementations still
// compile. A failed call may have taken effect on some partitions; every call may be repeated. Times and durations are whole
// milliseconds.
type QueueTransport interface {
	// PutQueue creates or updates a queue.
	PutQueue(ctx context.Context, q QueueName, c QueueConfig, mode QueuePut) error

	// DeleteQueue deletes a queue from every partition that has it.
	DeleteQueue(ctx context.Context, q QueueName) error

	// PauseQueue stops deliveries until the given time; the zero time ends the pause.
	PauseQueue(ctx context.Context, q QueueName, until time.Time) error

	// ResetQueue discards the unacknowledged deliveries in partitions, and delivers again from an offset.
	ResetQueue(ctx context.Context, q QueueName, to []QueueReset) error

	// DescribeQueue describes a queue. Each partition lists its first records that are not done, at most oldest of them.
	DescribeQueue(ctx context.Context, q QueueName, oldest int) (QueueDescription, error)

	// ListQueues lists the queues of all topics, sorted by name and topic.
	ListQueues(ctx context.Context) ([]QueueName, error)

	// Take returns records as soon as there are any, or none after the wait. The caller owns them.
	Take(ctx context.Context, r TakeRequest) ([]QueueDelivery, error)

	// Settle returns when the outcomes are durable, or at once if all are OutcomeWorking.
	Settle(ctx context.Context, r SettleRequest) error
}

// QueueName names a queue. Queues of different topics are unrelated to each other, and to a group of the same name.
type QueueName struct {
	Topic string
	Name  string
}

// QueueConfig is the settings of a queue. The zero value is a queue of all records that retries each indefinitely.
type QueueConfig struct {
	// Filters are key patterns, of which none may include another; none means all records.
	// They have the syntax of NATS subjects: dots split
	// a key into tokens, * matches one token, and a final > matches the rest. The empty pattern matches records without a key.
	Filters []string

	// The start applies only when the queue is created.
	Start       QueueStart
	StartOffset record.Offset // for QueueFromOffset
	StartTime   time.Time     // for QueueFromTime

	AckWait       time.Duration   // after which an unacknowledged record is redelivered; 0: 30 seconds
	Backoff       []time.Duration // replaces AckWait, indexed by the number of the delivery; the last one repeats
	MaxDeliveries int             // after which a record is given up; 0: never
	DeadLetters   string          // the dead-letter topic, which gets a copy of each record given up; empty: none
	MaxOut        int             // unacknowledged records per partition at a time; 0: 1000, -1: the node's limit
}

// QueueStart is where a new queue begins in each partition.
type QueueStart uint8

// The start positions.
const (
	QueueFromFirst      QueueStart = iota // at the oldest record
	QueueFromNew                          // after the newest record
	QueueFromLast                         // at the newest that passes the filters
	QueueFromLastPerKey                   // with the newest of each key, then all that follow
	QueueFromOffset                       // at QueueConfig.StartOffset
	QueueFromTime                         // at the first that is not older than QueueConfig.StartTime
)

// QueuePut says whether PutQueue creates a queue, updates it, or either.
type QueuePut uint8

// The modes of PutQueue; see the methods of Queue.
const (
	QueueCreateOrUpdate QueuePut = iota
	QueueCreate
	QueueUpdate
	QueueEnsure
)

// QueueReset moves a queue in one partition. A negative Offset stands for the first record that is not done.
type QueueReset struct {
	Partition record.Partition
	Offset    record.Offset
}

// QueueDescription is a queue at one moment. The counts are those of all partitions that responded.
type QueueDescription struct {
	QueueName
	QueueCounts
	Config      QueueConfig // with the defaults filled in
	Acks        QueueAcks
	Created     time.Time
	PausedUntil time.Time        // zero: it is not paused
	Hold        string           // why it delivers nothing now, as text for people; empty if it delivers
	Partitions  []QueuePartition // all partitions of the topic, in order
}

// QueueAcks is JetStream's ack policy. Only a NATS client can create a queue with a policy other than QueueAcksExplicit.
type QueueAcks uint8

// The policies.
const (
	QueueAcksExplicit QueueAcks = iota // an ack covers only its own record
	QueueAcksAll                       // an ack also covers all earlier records
	QueueAcksNone                      // none is needed: a record is done when it is taken
)

// QueueCounts counts the records of a queue by state.
type QueueCounts struct {
	Waiting     int64 // records that were not delivered yet
	Delayed     int64 // of those, delayed by their header, as far as the queue has scanned
	Out         int64 // delivered and not done (unacknowledged)
	Redelivered int64 // of those, delivered more than once
	GivenUp     int64 // since the queue was created
	Takers      int64 // Take requests that are waiting for records
	Dropped     int64 // reached the delivery limit without a dead-letter topic
	Removed     int64 // deleted by retention before they were done
}

// QueuePartition is the state of a queue in one partition. Err says why the state is unknown: fault.UnknownQueue means that the
// partition does not have the queue yet.
type QueuePartition struct {
	QueueCounts
	Partition record.Partition
	Floor     record.Offset // the ack floor: all records before it are done
	Next      record.Offset // the offset after the newest delivered record
	Hold      string
	Oldest    []QueueRecord // the first that are not done, ascending
	Err       error
}

// QueueRecord is a record that was delivered, or is delayed, and is not done.
type QueueRecord struct {
	Offset     record.Offset
	Deliveries int       // 0 for one that its header delays
	Since      time.Time // of the newest delivery
	Due        time.Time // when it is delivered (again)
	Holder     string    // the worker that has it; empty between deliveries, or if unknown
}

// TakeRequest requests records from a queue. The first record is returned regardless of its size.
type TakeRequest struct {
	QueueName
	MaxRecords int // 0: 1
	MaxBytes   int // 0: 1 MiB
	MaxWait    time.Duration
}

// QueueDelivery is one delivery of a record.
type QueueDelivery struct {
	Record
	TopicID    record.TopicID
	Deliveries int           // how often the record was delivered, this time included
	AckWait    time.Duration // after which it is redelivered, unless it is settled
}

// SettleRequest reports the outcomes of deliveries. TopicID, if not zero, identifies the incarnation of the topic that the
// records came from.
type SettleRequest struct {
	QueueName
	TopicID     record.TopicID
	Settlements []Settlement
}

// Settlement is the outcome of one delivery.
type Settlement struct {
	Partition  record.Partition
	Offset     record.Offset
	Outcome    Outcome
	Deliveries int           // as given in the delivery, or 0
	Delay      time.Duration // for OutcomeLater
	Reason     string        // for OutcomeReject
}

// Outcome is a worker's result for a record. The zero value is not a valid outcome.
type Outcome uint8

// The outcomes; see the methods of Taken.
const (
	OutcomeAck Outcome = iota + 1
	OutcomeLater
	OutcomeWorking
	OutcomeReject
	OutcomeRelease
)

package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// QueueTransport is a Transport that serves queues. It is apart so that transports from before it stay whole. A call that
// failed may have been done on some partitions; every call may be repeated. Times and durations are whole milliseconds.
type QueueTransport interface {
	// PutQueue makes a queue or changes it.
	PutQueue(ctx context.Context, q QueueName, c QueueConfig, mode QueuePut) error

	// DeleteQueue deletes a queue from every partition that has it.
	DeleteQueue(ctx context.Context, q QueueName) error

	// PauseQueue has a queue deliver nothing until a time; the zero time ends the pause.
	PauseQueue(ctx context.Context, q QueueName, until time.Time) error

	// ResetQueue forgets what is out in partitions, and delivers from an offset on.
	ResetQueue(ctx context.Context, q QueueName, to []QueueReset) error

	// DescribeQueue tells of a queue; each partition lists up to oldest of the records that are not done.
	DescribeQueue(ctx context.Context, q QueueName, oldest int) (QueueDescription, error)

	// ListQueues names the queues of all topics, ascending by name and topic.
	ListQueues(ctx context.Context) ([]QueueName, error)

	// Take returns records as soon as there are any, or none after the wait. They are the caller's.
	Take(ctx context.Context, r TakeRequest) ([]QueueDelivery, error)

	// Settle returns when the outcomes are durable, and at once where all are OutcomeWorking.
	Settle(ctx context.Context, r SettleRequest) error
}

// QueueName names a queue. Queues of different topics have nothing to do with each other, nor with a group of their name.
type QueueName struct {
	Topic string
	Name  string
}

// QueueConfig is the settings of a queue. The zero value is a queue of all records that tries each for ever.
type QueueConfig struct {
	// Filters are patterns of keys, which do not overlap; none: all records. They are written as NATS subjects: dots part a
	// key into words, * stands for one word, and > at the end for the rest. The empty pattern is for records without a key.
	Filters []string

	// The start counts only when the queue is made.
	Start       QueueStart
	StartOffset record.Offset // for QueueFromOffset
	StartTime   time.Time     // for QueueFromTime

	AckWait       time.Duration   // after which a record that is out is delivered again; 0: 30 seconds
	Backoff       []time.Duration // instead of AckWait, by the number of the delivery; the last one repeats
	MaxDeliveries int             // after which a record is given up; 0: never
	DeadLetters   string          // the topic that gets a copy of what is given up; empty: none
	MaxOut        int             // records of one partition that may be out at one time; 0: 1000, -1: as many as the member allows
}

// QueueStart is where a new queue begins in each partition.
type QueueStart uint8

// The places to begin.
const (
	QueueFromFirst      QueueStart = iota // at the oldest record
	QueueFromNew                          // behind the newest
	QueueFromLast                         // at the newest that passes the filters
	QueueFromLastPerKey                   // with the newest of each key, then all that follow
	QueueFromOffset                       // at QueueConfig.StartOffset
	QueueFromTime                         // at the first that is not older than QueueConfig.StartTime
)

// QueuePut says whether the queue that is put may be there.
type QueuePut uint8

// The ways to put a queue; see the methods of Queue.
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

// QueueDescription is a queue at one moment. The counts are those of all partitions that answered.
type QueueDescription struct {
	QueueName
	QueueCounts
	Config      QueueConfig // with the defaults filled in
	Acks        QueueAcks
	Created     time.Time
	PausedUntil time.Time        // zero: it is not paused
	Hold        string           // why it delivers nothing now, for people; empty where it does
	Partitions  []QueuePartition // all of the topic, in order
}

// QueueAcks is what an acknowledgement means: the ack policy of JetStream. Only a NATS client makes a queue with another than the first.
type QueueAcks uint8

// The policies.
const (
	QueueAcksExplicit QueueAcks = iota // it counts for its record
	QueueAcksAll                       // it counts for all earlier records too
	QueueAcksNone                      // none is needed: a record is done when it is taken
)

// QueueCounts is how much there is in a queue.
type QueueCounts struct {
	Waiting     int64 // records that were not delivered yet
	Delayed     int64 // of those, held back by their header, as far as the queue has come
	Out         int64 // delivered and not done
	Redelivered int64 // of those, delivered more than once
	GivenUp     int64 // since the queue was made
	Takers      int64 // takes that wait for records
}

// QueuePartition is a queue in one partition. Err says why nothing is known of it: with fault.UnknownQueue the partition does
// not have the queue yet.
type QueuePartition struct {
	QueueCounts
	Partition record.Partition
	Floor     record.Offset // all before it is done
	Next      record.Offset // behind the newest record that was delivered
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
	Holder     string    // who has it; empty while it waits for its next delivery, and where that is not known
}

// TakeRequest asks a queue for records. The first comes whatever its size.
type TakeRequest struct {
	QueueName
	MaxRecords int // 0: 1
	MaxBytes   int // 0: 1 MiB
	MaxWait    time.Duration
}

// QueueDelivery is one handing out of a record.
type QueueDelivery struct {
	Record
	TopicID    record.TopicID
	Deliveries int           // how often the record was delivered, this time included
	AckWait    time.Duration // after which it is delivered again, unless it is settled
}

// SettleRequest says what became of records. TopicID, where it is not zero, is the life of the topic that they are of.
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
	Deliveries int           // as it was told, or 0
	Delay      time.Duration // for OutcomeLater
	Reason     string        // for OutcomeReject
}

// Outcome is what a worker says of a record. The zero value is none.
type Outcome uint8

// The outcomes; see the methods of Taken.
const (
	OutcomeAck Outcome = iota + 1
	OutcomeLater
	OutcomeWorking
	OutcomeReject
	OutcomeRelease
)

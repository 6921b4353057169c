package txn

import (
	"cmp"
	"math"
	"time"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// State is the state of a transactional id. Names and numbers are Kafka's.
type State uint8

// The states.
const (
	// Empty has a producer that has begun no transaction yet.
	Empty State = iota
	// Ongoing has an open transaction.
	Ongoing
	// PrepareCommit is committed; markers are on their way.
	PrepareCommit
	// PrepareAbort is aborted; markers are on their way.
	PrepareAbort
	// CompleteCommit is committed in all partitions.
	CompleteCommit
	// CompleteAbort is aborted in all partitions.
	CompleteAbort
	// Dead is an id that does not exist.
	Dead
)

// String returns the name that Kafka's tools show.
func (s State) String() string {
	return [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead"}[s]
}

// Open reports whether consumers may be waiting for the transaction: it is ongoing, or its markers are being written.
func (s State) Open() bool { return s == Ongoing || s.ending() }

func (s State) ending() bool { return s == PrepareCommit || s == PrepareAbort }

func (s State) committed() bool { return s == PrepareCommit || s == CompleteCommit }

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string
	Partition record.Partition
}

func (p TopicPartition) compare(q TopicPartition) int {
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition))
}

// Row is what is known of a transactional id. Times are in Unix ms.
type Row struct {
	ID       string
	Producer Producer
	State    State
	Timeout  time.Duration
	// Partitions are ascending and read-only. In the log, those of an Ongoing transaction may include partitions of the previous
	// transaction, which it is expected to write to.
	Partitions []TopicPartition
	StartMs    int64 // of the last transaction, or -1
	UpdatedMs  int64
	ClientID   string // of the producer that began the last transaction, or took the id

	version int16             // the transaction version that the producer last used: 0 or 2
	former  Producer          // the previous Producer; Epoch is -1 if its owner must not continue
	cause   cause             // of that change
	next    record.ProducerID // takes over when the markers are written, or record.NoProducer
}

// cause is why an epoch ended.
type cause uint8

const (
	byNothing cause = iota // the producer has ended a transaction since, and kept its epoch
	byInit                 // by an Init
	byEnd                  // with its transaction
	byAbort                // the coordinator aborted its transaction
)

// lastEpoch is reserved for markers.
const lastEpoch record.ProducerEpoch = math.MaxInt16

// absent is the row of an id that does not exist.
func absent(id string) Row {
	return Row{ID: id, Producer: noProducer, State: Dead, StartMs: -1, former: noProducer, next: record.NoProducer}
}

// owner is what the next request of the id's producer carries.
func (r *Row) owner() Producer {
	if r.next != record.NoProducer {
		return Producer{r.next, 0}
	}
	return r.Producer
}

// owns reports whether p may begin and end transactions.
func (r *Row) owns(p Producer) bool { return r.State != Dead && p == r.owner() && p.Epoch != lastEpoch }

// owned reports whether p is the previous id and epoch of the owner, which it may still be using.
func (r *Row) owned(p Producer) bool { return p == r.former && p.Epoch >= 0 }

// MaxIDBytes is how long a transactional id may be: the codec counts it in 16 bits.
const MaxIDBytes = math.MaxInt16

// CheckID rejects an invalid transactional id with fault.InvalidRequest.
func CheckID(id string) error {
	if id == "" || len(id) > MaxIDBytes {
		return fault.New(fault.InvalidRequest, "a transactional id of %d bytes", len(id)).
			WithHint("give it 1 to %d bytes", MaxIDBytes)
	}
	return nil
}

// PartitionOf returns the partition that holds the row of an id, of n > 0. Kafka hashes it as it does a group's name.
func PartitionOf(id string, n int32) record.Partition { return group.PartitionOf(id, n) }

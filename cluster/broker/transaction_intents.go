package broker

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Transactions is the part of Port that serves transactions. They begin with InitProducer. A refusal that asks for another
// coordinator is fault.NotCoordinator or fault.CoordinatorNotAvailable, whatever the cause. A producer that was fenced
// hears fault.ProducerFenced.
type Transactions interface {
	// TransactionCoordinator finds the member that decides for a transactional id. The first call of all makes the
	// internal topic.
	TransactionCoordinator(who Who, id string, deadline time.Time, done func(Coordinated))
	// AddToTransaction notes partitions that the open transaction is going to write to, and begins one where none is open.
	// It waits while the one before is ending.
	AddToTransaction(a AddToTransaction, done func(error))
	// EndTransaction commits or aborts. It is answered when the decision is durable; the markers follow.
	EndTransaction(e EndTransaction, done func(EndedTransaction))
	// DescribeTransactions tells of transactional ids, in their order.
	DescribeTransactions(who Who, ids []string, deadline time.Time, done func([]DescribedTransaction))
	// ListTransactions lists the ids whose coordinator this member is, ascending.
	ListTransactions(who Who, deadline time.Time, done func([]DescribedTransaction, error))
	// AbortTransaction aborts the open transaction of an id and fences its producer, as its timeout would. It is answered when
	// the markers are written. Errors: fault.TransactionalIDNotFound, fault.InvalidTransactionState where none is open.
	AbortTransaction(who Who, id string, deadline time.Time, done func(error))
	// AbortInPartition writes an abort marker by hand, for a transaction that no coordinator knows of (KIP-664). The
	// producer's epoch must be the one of its open transaction there.
	AbortInPartition(m Mark, done func(error))
}

// Transactor is a transactional producer in one of its epochs.
type Transactor struct {
	ID       string
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
}

// Within says that positions belong to a transaction: they count when it commits. Enlist is as in Produce.
type Within struct {
	Transactor
	Enlist bool
}

// AddToTransaction adds partitions, all or none, and the partition that keeps the positions of Group where that is not
// empty. With OnlyVerify nothing is added, and what has not been is refused with fault.InvalidTransactionState.
type AddToTransaction struct {
	Who Who
	Transactor
	Partitions []PartitionName
	Group      string
	OnlyVerify bool
	Bump       bool // the producer speaks transaction version 2; see EndTransaction
	Deadline   time.Time
}

// EndTransaction ends the open transaction. With Bump the producer's epoch ends with it (transaction version 2, KIP-890),
// and one that is empty may be aborted. To ask again is no fault.
type EndTransaction struct {
	Who Who
	Transactor
	Commit   bool
	Bump     bool
	Await    bool // with Bump: answer when the markers are written
	Deadline time.Time
}

// EndedTransaction answers EndTransaction with what the producer's next transaction carries; sequences begin at 0 where
// that is new.
type EndedTransaction struct {
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
	Err      error
}

// DescribedTransaction tells of a transactional id. State is Kafka's word: Empty, Ongoing, PrepareCommit, PrepareAbort,
// CompleteCommit, CompleteAbort. StartMs is when its last transaction began, in ms since 1970, or -1. Partitions are those
// that wait for its marker. ClientID is of who began it, where that is known.
type DescribedTransaction struct {
	Transactor
	State       string
	Timeout     time.Duration
	StartMs     int64
	Partitions  []PartitionName
	ClientID    string
	Coordinator record.MemberID
	Err         error
}

// Mark asks for a marker in one partition. It is answered when that is committed.
type Mark struct {
	Who Who
	PartitionName
	Marker   record.Marker
	Deadline time.Time
}

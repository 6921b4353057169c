package broker

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Transactions is the part of Port that serves transactions (KIP-98). They begin with InitProducer. Any error after which the
// client must find the coordinator again is fault.NotCoordinator or fault.CoordinatorNotAvailable, whatever its cause. A fenced
// producer gets fault.ProducerFenced.
type Transactions interface {
	// TransactionCoordinator finds the coordinator of a transactional id. The very first call creates the internal topic.
	TransactionCoordinator(who Who, id string, deadline time.Time, done func(Coordinated))
	// AddToTransaction adds partitions to the open transaction, and begins a transaction if none is open. It waits while the
	// previous one is ending.
	AddToTransaction(a AddToTransaction, done func(error))
	// EndTransaction commits or aborts. It completes when the decision is durable; the markers follow.
	EndTransaction(e EndTransaction, done func(EndedTransaction))
	// DescribeTransactions describes transactional ids, in the order given.
	DescribeTransactions(who Who, ids []string, deadline time.Time, done func([]DescribedTransaction))
	// ListTransactions lists the transactional ids that this node coordinates, ascending.
	ListTransactions(who Who, deadline time.Time, done func([]DescribedTransaction, error))
	// AbortTransaction aborts the open transaction of an id and fences its producer, as its timeout would. It completes when the
	// markers are written. Errors: fault.TransactionalIDNotFound, fault.InvalidTransactionState if none is open.
	AbortTransaction(who Who, id string, deadline time.Time, done func(error))
	// AbortInPartition writes an abort marker by hand, for a transaction that no coordinator knows of (KIP-664). The producer's
	// epoch must be the one of its open transaction in that partition.
	AbortInPartition(m Mark, done func(error))
}

// Transactor is a transactional producer in one of its epochs.
type Transactor struct {
	ID       string
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
}

// Within makes committed offsets part of a transaction: they take effect when it commits. Enlist is as in Produce.
type Within struct {
	Transactor
	Enlist bool
}

// AddToTransaction adds partitions, all or none, and the offsets partition of Group if Group is set. With OnlyVerify it adds
// nothing, and fails with fault.InvalidTransactionState for a partition that is not in the transaction.
type AddToTransaction struct {
	Who Who
	Transactor
	Partitions []PartitionName
	Group      string
	OnlyVerify bool
	Bump       bool // the producer uses transaction version 2; see EndTransaction
	Deadline   time.Time
}

// EndTransaction ends the open transaction. With Bump it also bumps the producer epoch (transaction version 2, KIP-890), and an
// empty transaction may be aborted. It is safe to retry.
type EndTransaction struct {
	Who Who
	Transactor
	Commit   bool
	Bump     bool
	Await    bool // with Bump: respond once the markers are written
	Deadline time.Time
}

// EndedTransaction is the response to EndTransaction: the producer id and epoch for the next transaction. If they have changed,
// sequence numbers restart at 0.
type EndedTransaction struct {
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
	Err      error
}

// DescribedTransaction describes a transactional id. State uses Kafka's names: Empty, Ongoing, PrepareCommit, PrepareAbort,
// CompleteCommit, CompleteAbort. StartMs is when its last transaction began, in Unix ms, or -1. Partitions are those that still
// need its marker. ClientID is that of the producer that began it, if known.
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

// Mark requests a transaction marker in one partition. It completes when the marker is committed.
type Mark struct {
	Who Who
	PartitionName
	Marker   record.Marker
	Deadline time.Time
}

package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// TransactionTransport is a Transport that serves transactions. It is apart so that transports from before it stay whole.
// Every transaction has an epoch of its own, and its batches add their partitions to it (KIP-890).
type TransactionTransport interface {
	// InitTransactions takes a transactional id and fences whoever had it. It returns when what they left open has ended.
	InitTransactions(ctx context.Context, id string, timeout time.Duration) (Transactor, error)

	// CommitInTransaction stores positions that count when the transaction commits; one error for each, in their order.
	CommitInTransaction(ctx context.Context, c TransactionCommit) ([]error, error)

	// EndTransaction commits or aborts, and returns who the producer is in its next transaction. To ask again is no fault.
	EndTransaction(ctx context.Context, t Transactor, commit bool) (Transactor, error)

	// StableOffsets is CommittedOffsets, but fault.UnstableOffsetCommit while a transaction is about to move one of them.
	StableOffsets(ctx context.Context, group string, parts []TopicPartition) ([]GroupOffset, error)

	// ListTransactions tells of all transactional ids, ascending.
	ListTransactions(ctx context.Context) ([]TransactionDescription, error)

	// DescribeTransaction tells of one transactional id.
	DescribeTransaction(ctx context.Context, id string) (TransactionDescription, error)

	// AbortTransaction aborts the open transaction of an id and fences its producer.
	AbortTransaction(ctx context.Context, id string) error

	// OpenTransactions asks partitions which transactions are open in them. The refusal of one is the call's.
	OpenTransactions(ctx context.Context, parts []TopicPartition) ([]OpenTransaction, error)

	// AbortInPartition aborts a transaction in one partition alone.
	AbortInPartition(ctx context.Context, o OpenTransaction) error
}

// Transactor is the producer of a transactional id in one transaction.
type Transactor struct {
	ID       string
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
}

// TransactionCommit is positions of a group as part of a transaction. With a Member they are refused unless that is in the
// group, and Generation is the group's.
type TransactionCommit struct {
	Transactor
	Group            string
	Member, Instance string
	Generation       int32
	Offsets          []GroupOffset
}

// TransactionDescription tells of a transactional id, as its coordinator knows it.
type TransactionDescription struct {
	Transactor
	State       string // Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort
	Timeout     time.Duration
	StartMs     int64            // when its last transaction began, in milliseconds since 1970; -1: it has had none
	Partitions  []TopicPartition // that wait for its end
	ClientID    string           // of who began it; empty where that is not known
	Coordinator record.MemberID
}

// Open reports whether a transaction has begun and not ended in all of its partitions: it may hold readers up.
func (d TransactionDescription) Open() bool {
	return d.State == "Ongoing" || d.State == "PrepareCommit" || d.State == "PrepareAbort"
}

// OpenTransaction is a transaction as one partition knows it.
type OpenTransaction struct {
	TopicPartition
	Producer    record.ProducerID
	Epoch       record.ProducerEpoch
	First       record.Offset // of its first record: readers of committed records get no further
	LastWriteMs int64         // when its producer wrote there last, in milliseconds since 1970
}

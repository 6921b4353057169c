package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// TransactionTransport is a Transport that serves transactions. It is a separate interface so that existing Transport
// implementations still compile. Every transaction has its own producer epoch, and its batches add their partitions to it
// (KIP-890).
type TransactionTransport interface {
	// InitTransactions claims a transactional id and fences its previous owner. It returns when that owner's open transaction has
	// ended.
	InitTransactions(ctx context.Context, id string, timeout time.Duration) (Transactor, error)

	// CommitInTransaction stores offsets that take effect when the transaction commits. It returns one error for each, in the
	// same order.
	CommitInTransaction(ctx context.Context, c TransactionCommit) ([]error, error)

	// EndTransaction commits or aborts, and returns the producer ID and epoch for the next transaction. It is safe to retry.
	EndTransaction(ctx context.Context, t Transactor, commit bool) (Transactor, error)

	// StableOffsets is like CommittedOffsets, but returns fault.UnstableOffsetCommit while a transaction has a pending commit for
	// one of them.
	StableOffsets(ctx context.Context, group string, parts []TopicPartition) ([]GroupOffset, error)

	// ListTransactions describes all transactional ids, in ascending order.
	ListTransactions(ctx context.Context) ([]TransactionDescription, error)

	// DescribeTransaction describes one transactional id.
	DescribeTransaction(ctx context.Context, id string) (TransactionDescription, error)

	// AbortTransaction aborts the open transaction of an id and fences its producer.
	AbortTransaction(ctx context.Context, id string) error

	// OpenTransactions lists the open transactions of partitions. An error of any partition fails the call.
	OpenTransactions(ctx context.Context, parts []TopicPartition) ([]OpenTransaction, error)

	// AbortInPartition aborts a transaction in a single partition.
	AbortInPartition(ctx context.Context, o OpenTransaction) error
}

// Transactor identifies the producer of a transactional id during one transaction.
type Transactor struct {
	ID       string
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
}

// TransactionCommit is a group's offsets as part of a transaction. If Member is set, they are rejected unless that member is in
// the group and Generation is current.
type TransactionCommit struct {
	Transactor
	Group            string
	Member, Instance string
	Generation       int32
	Offsets          []GroupOffset
}

// TransactionDescription describes a transactional id, as its coordinator knows it.
type TransactionDescription struct {
	Transactor
	State       string // Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort
	Timeout     time.Duration
	StartMs     int64            // when its last transaction began, in milliseconds since 1970; -1: it has had none
	Partitions  []TopicPartition // the partitions that wait for the transaction to end
	ClientID    string           // of the producer that began it; empty if unknown
	Coordinator record.MemberID
}

// Open reports whether a transaction has begun and not ended in all of its partitions: it may block ReadCommitted consumers.
func (d TransactionDescription) Open() bool {
	return d.State == "Ongoing" || d.State == "PrepareCommit" || d.State == "PrepareAbort"
}

// OpenTransaction is a transaction as one partition knows it.
type OpenTransaction struct {
	TopicPartition
	Producer    record.ProducerID
	Epoch       record.ProducerEpoch
	First       record.Offset // offset of its first record, where ReadCommitted consumers stop
	LastWriteMs int64         // when its producer wrote there last, in milliseconds since 1970
}

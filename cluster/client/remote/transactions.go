package remote

import (
	"context"
	"fmt"
	"math"
	"time"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/record"

	"github.com/millstream-io/millstream/cluster/client"
)

var _ client.TransactionTransport = (*transport)(nil)

func transactor(t client.Transactor) *apiv1.Transactor {
	return &apiv1.Transactor{TransactionalId: t.ID, ProducerId: int64(t.Producer), ProducerEpoch: int32(t.Epoch)}
}

func transactorOf(t *apiv1.Transactor) client.Transactor {
	return client.Transactor{
		ID: t.GetTransactionalId(), Producer: record.ProducerID(t.GetProducerId()), Epoch: record.ProducerEpoch(t.GetProducerEpoch()),
	}
}

// InitTransactions implements client.TransactionTransport.
func (t *transport) InitTransactions(ctx context.Context, id string, timeout time.Duration) (client.Transactor, error) {
	a, err := t.txns.InitTransactions(t.with(ctx), &apiv1.InitTransactionsRequest{
		TransactionalId: id, TimeoutMs: uint32(min(max(timeout.Milliseconds(), 1), math.MaxUint32)),
	})
	return transactorOf(a), t.refusal(ctx, err)
}

// CommitInTransaction implements client.TransactionTransport.
func (t *transport) CommitInTransaction(ctx context.Context, c client.TransactionCommit) ([]error, error) {
	a, err := t.txns.CommitInTransaction(t.with(ctx), &apiv1.CommitInTransactionRequest{
		Transactor: transactor(c.Transactor),
		Commit: &apiv1.CommitOffsetsRequest{
			Group: c.Group, MemberId: c.Member, InstanceId: c.Instance, Generation: c.Generation,
			Offsets: convert(c.Offsets, committedOffset),
		},
	})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Offsets, func(r *apiv1.OffsetResult) error { return wire.Refusal(r.Error) }), nil
}

// EndTransaction implements client.TransactionTransport.
func (t *transport) EndTransaction(ctx context.Context, by client.Transactor, commit bool) (client.Transactor, error) {
	a, err := t.txns.EndTransaction(t.with(ctx), &apiv1.EndTransactionRequest{Transactor: transactor(by), Commit: commit})
	return transactorOf(a), t.refusal(ctx, err)
}

// StableOffsets implements client.TransactionTransport.
func (t *transport) StableOffsets(ctx context.Context, group string, parts []client.TopicPartition) ([]client.GroupOffset, error) {
	a, err := t.txns.FetchStableOffsets(t.with(ctx), &apiv1.FetchOffsetsRequest{Group: group, Partitions: convert(parts, partition)})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Offsets, groupOffset), nil
}

// ListTransactions implements client.TransactionTransport.
func (t *transport) ListTransactions(ctx context.Context) ([]client.TransactionDescription, error) {
	a, err := t.txns.ListTransactions(t.with(ctx), &apiv1.ListTransactionsRequest{})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Transactions, transactionOf), nil
}

// DescribeTransaction implements client.TransactionTransport.
func (t *transport) DescribeTransaction(ctx context.Context, id string) (client.TransactionDescription, error) {
	a, err := t.txns.DescribeTransaction(t.with(ctx), &apiv1.DescribeTransactionRequest{TransactionalId: id})
	if err != nil {
		return client.TransactionDescription{}, t.refusal(ctx, err)
	}
	return transactionOf(a), nil
}

func transactionOf(d *apiv1.TransactionDescription) client.TransactionDescription {
	return client.TransactionDescription{
		Transactor: transactorOf(d.Transactor), State: d.State, Timeout: time.Duration(d.TimeoutMs) * time.Millisecond,
		StartMs: d.StartMs, Partitions: namesOf(d.Partitions), ClientID: d.ClientId, Coordinator: record.MemberID(d.Coordinator),
	}
}

// AbortTransaction implements client.TransactionTransport.
func (t *transport) AbortTransaction(ctx context.Context, id string) error {
	_, err := t.txns.AbortTransaction(t.with(ctx), &apiv1.AbortTransactionRequest{TransactionalId: id})
	return t.refusal(ctx, err)
}

// OpenTransactions implements client.TransactionTransport.
func (t *transport) OpenTransactions(ctx context.Context, parts []client.TopicPartition) ([]client.OpenTransaction, error) {
	a, err := t.txns.ListOpenTransactions(t.with(ctx), &apiv1.ListOpenTransactionsRequest{Partitions: convert(parts, partition)})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	if len(a.Refused) > 0 {
		p := a.Refused[0]
		return nil, fmt.Errorf("ask %s/%d for its transactions: %w", p.Topic, p.Partition, wire.Refusal(p.Error))
	}
	return convert(a.Transactions, func(o *apiv1.OpenTransaction) client.OpenTransaction {
		return client.OpenTransaction{
			TopicPartition: nameOf(o.Partition.GetTopic(), o.Partition.GetPartition()), Producer: record.ProducerID(o.ProducerId),
			Epoch: record.ProducerEpoch(o.ProducerEpoch), First: record.Offset(o.FirstOffset), LastWriteMs: o.LastWriteMs,
		}
	}), nil
}

// AbortInPartition implements client.TransactionTransport.
func (t *transport) AbortInPartition(ctx context.Context, o client.OpenTransaction) error {
	_, err := t.txns.AbortInPartition(t.with(ctx), &apiv1.AbortInPartitionRequest{
		Partition: partition(o.TopicPartition), ProducerId: int64(o.Producer), ProducerEpoch: int32(o.Epoch),
	})
	return t.refusal(ctx, err)
}

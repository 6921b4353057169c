package grpc

import (
	"cmp"
	"context"
	"math"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// transactions serves apiv1.Transactions, in transaction version 2 (KIP-890).
type transactions struct {
	apiv1.UnsafeTransactionsServer
	d *door
}

// InitTransactions implements apiv1.TransactionsServer.
func (s *transactions) InitTransactions(ctx context.Context, r *apiv1.InitTransactionsRequest) (*apiv1.Transactor, error) {
	id := r.TransactionalId
	if err := checkTransactionalID(id); err != nil {
		return nil, err
	}
	p := broker.InitProducer{
		Who: whoOf(ctx), TransactionalID: &id, ID: record.NoProducer, Epoch: -1, Deadline: s.d.by(ctx),
		Timeout: cmp.Or(time.Duration(r.TimeoutMs)*time.Millisecond, client.DefaultTransactionTimeout),
	}
	a, err := answerOf(ctx, func(done func(broker.InitedProducer)) { s.d.port.InitProducer(p, done) })
	if err = cmp.Or(err, a.Err); err != nil {
		return nil, err
	}
	return transactor(broker.Transactor{ID: id, Producer: a.ID, Epoch: a.Epoch}), nil
}

// CommitInTransaction implements apiv1.TransactionsServer.
func (s *transactions) CommitInTransaction(ctx context.Context, r *apiv1.CommitInTransactionRequest) (*apiv1.CommitOffsetsResponse, error) {
	by, err := transactorOf(r.Transactor)
	if err != nil {
		return nil, err
	}
	if r.Commit == nil {
		return nil, fault.New(fault.InvalidRequest, "no offsets are named for the transaction of %q", by.ID).WithHint("set commit")
	}
	return (&groups{d: s.d}).commit(ctx, r.Commit, &broker.Within{Transactor: by, Enlist: true})
}

// EndTransaction implements apiv1.TransactionsServer.
func (s *transactions) EndTransaction(ctx context.Context, r *apiv1.EndTransactionRequest) (*apiv1.Transactor, error) {
	by, err := transactorOf(r.Transactor)
	if err != nil {
		return nil, err
	}
	e := broker.EndTransaction{Who: whoOf(ctx), Transactor: by, Commit: r.Commit, Bump: true, Deadline: s.d.by(ctx)}
	a, err := answerOf(ctx, func(done func(broker.EndedTransaction)) { s.d.port.EndTransaction(e, done) })
	if err = cmp.Or(err, a.Err); err != nil {
		return nil, err
	}
	return transactor(broker.Transactor{ID: by.ID, Producer: a.Producer, Epoch: a.Epoch}), nil
}

// FetchStableOffsets implements apiv1.TransactionsServer.
func (s *transactions) FetchStableOffsets(ctx context.Context, r *apiv1.FetchOffsetsRequest) (*apiv1.FetchOffsetsResponse, error) {
	return (&groups{d: s.d}).fetch(ctx, r, true)
}

// ListTransactions implements apiv1.TransactionsServer.
func (s *transactions) ListTransactions(ctx context.Context, _ *apiv1.ListTransactionsRequest) (*apiv1.ListTransactionsResponse, error) {
	a, err := answerOf(ctx, func(done func(answered[[]broker.DescribedTransaction])) {
		s.d.port.ListTransactions(whoOf(ctx), s.d.by(ctx), func(all []broker.DescribedTransaction, err error) {
			done(answered[[]broker.DescribedTransaction]{all, err})
		})
	})
	if err = cmp.Or(err, a.err); err != nil {
		return nil, err
	}
	out := &apiv1.ListTransactionsResponse{}
	for _, d := range a.a {
		out.Transactions = append(out.Transactions, describedTransaction(d))
	}
	return out, nil
}

// DescribeTransaction implements apiv1.TransactionsServer.
func (s *transactions) DescribeTransaction(ctx context.Context, r *apiv1.DescribeTransactionRequest) (
	*apiv1.TransactionDescription, error,
) {
	if err := checkTransactionalID(r.TransactionalId); err != nil {
		return nil, err
	}
	a, err := answerOf(ctx, func(done func([]broker.DescribedTransaction)) {
		s.d.port.DescribeTransactions(whoOf(ctx), []string{r.TransactionalId}, s.d.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	if a[0].Err != nil {
		return nil, a[0].Err
	}
	return describedTransaction(a[0]), nil
}

// AbortTransaction implements apiv1.TransactionsServer.
func (s *transactions) AbortTransaction(ctx context.Context, r *apiv1.AbortTransactionRequest) (*apiv1.AbortTransactionResponse, error) {
	if err := checkTransactionalID(r.TransactionalId); err != nil {
		return nil, err
	}
	refused, err := answerOf(ctx, func(done func(error)) {
		s.d.port.AbortTransaction(whoOf(ctx), r.TransactionalId, s.d.by(ctx), done)
	})
	return &apiv1.AbortTransactionResponse{}, cmp.Or(err, refused)
}

// ListOpenTransactions implements apiv1.TransactionsServer.
func (s *transactions) ListOpenTransactions(ctx context.Context, r *apiv1.ListOpenTransactionsRequest) (
	*apiv1.ListOpenTransactionsResponse, error,
) {
	if err := s.d.some("partitions", len(r.Partitions)); err != nil {
		return nil, err
	}
	wanted := make([]broker.PartitionName, len(r.Partitions))
	for i, p := range named(r.Partitions) {
		wanted[i] = broker.PartitionName(p)
	}
	a, err := answerOf(ctx, func(done func([]broker.DescribedProducers)) {
		s.d.port.DescribeProducers(whoOf(ctx), wanted, s.d.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	out := &apiv1.ListOpenTransactionsResponse{}
	for i, d := range a {
		if d.Err != nil {
			out.Refused = append(out.Refused, &apiv1.PartitionError{
				Topic: wanted[i].Topic, Partition: int32(wanted[i].Partition), Error: wire.ErrorOf(d.Err),
			})
		}
		for _, p := range d.Active {
			if p.Open >= 0 {
				out.Transactions = append(out.Transactions, &apiv1.OpenTransaction{
					Partition: r.Partitions[i], ProducerId: int64(p.ID), ProducerEpoch: int32(p.Epoch), FirstOffset: int64(p.Open),
					LastWriteMs: p.LastMs,
				})
			}
		}
	}
	return out, nil
}

// AbortInPartition implements apiv1.TransactionsServer.
func (s *transactions) AbortInPartition(ctx context.Context, r *apiv1.AbortInPartitionRequest) (*apiv1.AbortTransactionResponse, error) {
	if err := checkProducer(r.ProducerId, r.ProducerEpoch); err != nil {
		return nil, err
	}
	m := broker.Mark{
		Who: whoOf(ctx), PartitionName: broker.PartitionName(nameOf(r.Partition.GetTopic(), r.Partition.GetPartition())),
		Marker: record.Marker{
			Producer: record.ProducerID(r.ProducerId), Epoch: record.ProducerEpoch(r.ProducerEpoch), CoordinatorEpoch: record.NoEpoch,
		},
		Deadline: s.d.by(ctx),
	}
	refused, err := answerOf(ctx, func(done func(error)) { s.d.port.AbortInPartition(m, done) })
	return &apiv1.AbortTransactionResponse{}, cmp.Or(err, refused)
}

func checkTransactionalID(id string) error {
	if id == "" {
		return fault.New(fault.InvalidRequest, "no transactional id is named").WithHint("set transactional_id")
	}
	return nil
}

func checkProducer(id int64, epoch int32) error {
	if id < 0 || epoch < 0 || epoch > math.MaxInt16 {
		return fault.New(fault.InvalidRequest, "producer %d, epoch %d: one of them is out of range", id, epoch).
			WithHint("send them as the node returned them")
	}
	return nil
}

func transactorOf(t *apiv1.Transactor) (broker.Transactor, error) {
	return broker.Transactor{
		ID: t.GetTransactionalId(), Producer: record.ProducerID(t.GetProducerId()), Epoch: record.ProducerEpoch(t.GetProducerEpoch()),
	}, cmp.Or(checkTransactionalID(t.GetTransactionalId()), checkProducer(t.GetProducerId(), t.GetProducerEpoch()))
}

// transactor converts t to protobuf. A Kafka client may use any bytes as the id, but a protobuf string must be UTF-8.
func transactor(t broker.Transactor) *apiv1.Transactor {
	return &apiv1.Transactor{TransactionalId: strings.ToValidUTF8(t.ID, "?"), ProducerId: int64(t.Producer), ProducerEpoch: int32(t.Epoch)}
}

func describedTransaction(d broker.DescribedTransaction) *apiv1.TransactionDescription {
	out := &apiv1.TransactionDescription{
		Transactor: transactor(d.Transactor), State: d.State, TimeoutMs: uint32(d.Timeout.Milliseconds()), StartMs: d.StartMs,
		ClientId: strings.ToValidUTF8(d.ClientID, "?"), Coordinator: uint64(d.Coordinator),
	}
	for _, p := range d.Partitions {
		out.Partitions = append(out.Partitions, &apiv1.TopicPartition{Topic: p.Topic, Partition: int32(p.Partition)})
	}
	return out
}

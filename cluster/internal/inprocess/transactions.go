package inprocess

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/record"
)

var _ client.TransactionTransport = local{}

// InitTransactions implements client.TransactionTransport.
func (l local) InitTransactions(ctx context.Context, id string, timeout time.Duration) (client.Transactor, error) {
	p := broker.InitProducer{Who: l.mover(), TransactionalID: &id, Timeout: timeout, ID: record.NoProducer, Epoch: -1, Deadline: l.by(ctx)}
	a, err := broker.Await(ctx, func(done func(broker.InitedProducer)) { l.node.Cluster.InitProducer(p, done) })
	return client.Transactor{ID: id, Producer: a.ID, Epoch: a.Epoch}, cmp.Or(err, a.Err)
}

// CommitInTransaction implements client.TransactionTransport.
func (l local) CommitInTransaction(ctx context.Context, t client.TransactionCommit) ([]error, error) {
	c := broker.CommitGroup{
		Group: t.Group, Member: group.Identity{ID: t.Member, Instance: t.Instance}, Generation: t.Generation,
		Within: &broker.Within{Transactor: broker.Transactor(t.Transactor), Enlist: true},
	}
	if t.Member == "" && t.Instance == "" {
		c.Generation = group.NoGeneration
	}
	return l.commit(ctx, c, t.Offsets)
}

// EndTransaction implements client.TransactionTransport.
func (l local) EndTransaction(ctx context.Context, t client.Transactor, commit bool) (client.Transactor, error) {
	e := broker.EndTransaction{Who: own.Who, Transactor: broker.Transactor(t), Commit: commit, Bump: true, Deadline: l.by(ctx)}
	a, err := broker.Await(ctx, func(done func(broker.EndedTransaction)) { l.node.Cluster.EndTransaction(e, done) })
	return client.Transactor{ID: t.ID, Producer: a.Producer, Epoch: a.Epoch}, cmp.Or(err, a.Err)
}

// StableOffsets implements client.TransactionTransport.
func (l local) StableOffsets(ctx context.Context, name string, parts []client.TopicPartition) ([]client.GroupOffset, error) {
	return l.committed(ctx, name, parts, true)
}

// ListTransactions implements client.TransactionTransport.
func (l local) ListTransactions(ctx context.Context) ([]client.TransactionDescription, error) {
	type answer struct {
		all []broker.DescribedTransaction
		err error
	}
	a, err := broker.Await(ctx, func(done func(answer)) {
		l.node.Cluster.ListTransactions(own.Who, l.by(ctx), func(all []broker.DescribedTransaction, err error) { done(answer{all, err}) })
	})
	if err = cmp.Or(err, a.err); err != nil {
		return nil, err
	}
	out := make([]client.TransactionDescription, len(a.all))
	for i, d := range a.all {
		out[i] = clientTransaction(d)
	}
	return out, nil
}

// DescribeTransaction implements client.TransactionTransport.
func (l local) DescribeTransaction(ctx context.Context, id string) (client.TransactionDescription, error) {
	a, err := broker.Await(ctx, func(done func([]broker.DescribedTransaction)) {
		l.node.Cluster.DescribeTransactions(own.Who, []string{id}, l.by(ctx), done)
	})
	if err == nil {
		err = a[0].Err
	}
	if err != nil {
		return client.TransactionDescription{}, err
	}
	return clientTransaction(a[0]), nil
}

func clientTransaction(d broker.DescribedTransaction) client.TransactionDescription {
	out := client.TransactionDescription{
		Transactor: client.Transactor(d.Transactor), State: d.State, Timeout: d.Timeout, StartMs: d.StartMs, ClientID: d.ClientID,
		Coordinator: d.Coordinator, Partitions: make([]client.TopicPartition, len(d.Partitions)),
	}
	for i, p := range d.Partitions {
		out.Partitions[i] = client.TopicPartition(p)
	}
	return out
}

// AbortTransaction implements client.TransactionTransport.
func (l local) AbortTransaction(ctx context.Context, id string) error {
	refused, err := broker.Await(ctx, func(done func(error)) { l.node.Cluster.AbortTransaction(own.Who, id, l.by(ctx), done) })
	return cmp.Or(err, refused)
}

// OpenTransactions implements client.TransactionTransport.
func (l local) OpenTransactions(ctx context.Context, parts []client.TopicPartition) ([]client.OpenTransaction, error) {
	wanted := make([]broker.PartitionName, len(parts))
	for i, p := range parts {
		wanted[i] = broker.PartitionName(p)
	}
	a, err := broker.Await(ctx, func(done func([]broker.DescribedProducers)) {
		l.node.Cluster.DescribeProducers(own.Who, wanted, l.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	var open []client.OpenTransaction
	for i, d := range a {
		if d.Err != nil {
			return nil, fmt.Errorf("ask %s/%d for its transactions: %w", parts[i].Topic, parts[i].Partition, d.Err)
		}
		for _, p := range d.Active {
			if p.Open >= 0 {
				open = append(open, client.OpenTransaction{
					TopicPartition: parts[i], Producer: p.ID, Epoch: p.Epoch, First: p.Open, LastWriteMs: p.LastMs,
				})
			}
		}
	}
	return open, nil
}

// AbortInPartition implements client.TransactionTransport.
func (l local) AbortInPartition(ctx context.Context, o client.OpenTransaction) error {
	m := broker.Mark{
		Who: own.Who, PartitionName: broker.PartitionName(o.TopicPartition), Deadline: l.by(ctx),
		Marker: record.Marker{Producer: o.Producer, Epoch: o.Epoch, CoordinatorEpoch: record.NoEpoch},
	}
	refused, err := broker.Await(ctx, func(done func(error)) { l.node.Cluster.AbortInPartition(m, done) })
	return cmp.Or(err, refused)
}

package security

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// TransactionCoordinator needs Describe on the transactional id.
func (g *Guard) TransactionCoordinator(who broker.Who, id string, deadline time.Time, done func(broker.Coordinated)) {
	if err := g.authorization(who).need(access.Describe, transactor(id)); err != nil {
		done(broker.Coordinated{Err: err})
		return
	}
	g.port.TransactionCoordinator(who, id, deadline, done)
}

// AddToTransaction needs Write on the transactional id and on all topics, and Read on the group, if there is one.
func (g *Guard) AddToTransaction(add broker.AddToTransaction, done func(error)) {
	a := g.authorization(add.Who)
	err := a.need(access.Write, transactor(add.ID))
	if err == nil && add.Group != "" {
		err = a.need(access.Read, groupNamed(add.Group))
	}
	for i := 0; err == nil && i < len(add.Partitions); i++ {
		err = a.need(access.Write, topicNamed(add.Partitions[i].Topic))
	}
	if err != nil {
		done(err)
		return
	}
	g.port.AddToTransaction(add, done)
}

// EndTransaction needs Write on the transactional id.
func (g *Guard) EndTransaction(e broker.EndTransaction, done func(broker.EndedTransaction)) {
	if err := g.authorization(e.Who).need(access.Write, transactor(e.ID)); err != nil {
		done(broker.EndedTransaction{Producer: record.NoProducer, Epoch: -1, Err: err})
		return
	}
	g.port.EndTransaction(e, done)
}

// DescribeTransactions needs Describe on each id, and names the partitions of topics that the caller may describe.
func (g *Guard) DescribeTransactions(who broker.Who, ids []string, deadline time.Time, done func([]broker.DescribedTransaction)) {
	a := g.authorization(who)
	batch[string, broker.DescribedTransaction]{
		check: func(id string) error { return a.need(access.Describe, transactor(id)) },
		refused: func(id string, err error) broker.DescribedTransaction {
			return broker.DescribedTransaction{Transactor: broker.Transactor{ID: id, Producer: record.NoProducer, Epoch: -1}, StartMs: -1, Err: err}
		},
		ask: func(ids []string, done func([]broker.DescribedTransaction)) {
			g.port.DescribeTransactions(who, ids, deadline, done)
		},
		tell: func(_ string, d broker.DescribedTransaction) broker.DescribedTransaction {
			return a.visibleTransaction(d)
		},
	}.run(ids, done)
}

func (a authorization) visibleTransaction(d broker.DescribedTransaction) broker.DescribedTransaction {
	d.Partitions = only(d.Partitions, func(p broker.PartitionName) bool { return a.sees(p.Topic) })
	return d
}

// ListTransactions lists what DescribeTransactions would return.
func (g *Guard) ListTransactions(who broker.Who, deadline time.Time, done func([]broker.DescribedTransaction, error)) {
	a := g.authorization(who)
	if err := a.authenticated(access.TransactionalID); err != nil {
		done(nil, err)
		return
	}
	g.port.ListTransactions(who, deadline, func(all []broker.DescribedTransaction, err error) {
		var list []broker.DescribedTransaction
		for _, d := range all {
			if a.may(access.Describe, transactor(d.ID)) {
				list = append(list, a.visibleTransaction(d))
			}
		}
		done(list, err)
	})
}

// AbortTransaction needs Write on the transactional id, which also lets InitProducer abort the transaction.
func (g *Guard) AbortTransaction(who broker.Who, id string, deadline time.Time, done func(error)) {
	a := g.authorization(who)
	if err := a.need(access.Write, transactor(id)); err != nil {
		done(err)
		return
	}
	g.port.AbortTransaction(who, id, deadline, a.auditing(change{"abort transaction", access.TransactionalID.String(), id, ""}, done))
}

// AbortInPartition needs Alter or ClusterAction on the cluster.
func (g *Guard) AbortInPartition(m broker.Mark, done func(error)) {
	a := g.authorization(m.Who)
	switch t := topicNamed(m.Topic); {
	case !a.may(access.ClusterAction, theCluster) && !a.may(access.Alter, theCluster):
		done(a.refuse(access.Alter, theCluster))
	case protected(access.Write, t):
		done(a.refuse(access.Write, t))
	default:
		detail := fmt.Sprintf("partition %d, producer %d, epoch %d", m.Partition, m.Marker.Producer, m.Marker.Epoch)
		g.port.AbortInPartition(m, a.auditing(change{"abort in partition", "topic", m.Topic, detail}, done))
	}
}

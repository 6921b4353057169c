package broker

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// defaultTxnRequestTimeout bounds a request without a deadline. A coordinator gives up responseMargin before the caller does, so
// that the caller learns the reason.
const (
	defaultTxnRequestTimeout = 30 * time.Second
	responseMargin           = 50 * time.Millisecond
)

// rowBytes is the approximate size of the row of a transactional id.
const rowBytes = 4 << 10

// TransactionCoordinator implements Port.
func (b *Broker) TransactionCoordinator(_ Who, id string, deadline time.Time, done func(Coordinated)) {
	b.transactionsTopic(id, b.by(deadline), func(t *placement.Topic, err error) {
		if err != nil {
			done(Coordinated{Err: err})
			return
		}
		p := txn.PartitionOf(id, int32(len(t.Partitions)))
		l := b.Leader(Who{}, TopicRef{ID: t.ID}, p)
		if !l.Known {
			done(Coordinated{Err: fault.New(fault.CoordinatorNotAvailable, "partition %s/%d, which keeps transactional id %q, has no leader",
				t.Name, p, id).WithHint("try again in a moment")})
			return
		}
		done(Coordinated{Member: l.Member})
	})
}

// initTransactor is InitProducer with a transactional id.
func (b *Broker) initTransactor(p InitProducer, done func(InitedProducer)) {
	if !b.room(rowBytes) {
		done(InitedProducer{ID: record.NoProducer, Epoch: -1, Err: Coordination(diskFull())})
		return
	}
	b.askTransactor(*p.TransactionalID, p.Deadline, func(by time.Time) txn.Request {
		return txn.Init{Has: txn.Producer{ID: p.ID, Epoch: p.Epoch}, Timeout: p.Timeout, ClientID: p.Who.ClientID, Deadline: by}
	}, func(r txn.Reply) {
		given := producerOf(r)
		done(InitedProducer{ID: given.ID, Epoch: given.Epoch, Err: r.Err})
	})
}

func producerOf(r txn.Reply) txn.Producer {
	if p, ok := r.Answer.(txn.Producer); ok {
		return p
	}
	return txn.Producer{ID: record.NoProducer, Epoch: -1}
}

// AddToTransaction implements Port. Errors of partitions are those of CheckPartitions, and meta.ReadOnly.
func (b *Broker) AddToTransaction(a AddToTransaction, done func(error)) {
	if firstMirrored(b.Table(), a.Partitions) == nil {
		b.addToTransaction(a, done)
		return
	}
	b.settle(b.by(a.Deadline), func() { // the topic may just have been promoted through another node
		if t := firstMirrored(b.Table(), a.Partitions); t != nil {
			done(meta.ReadOnly(t))
			return
		}
		b.addToTransaction(a, done)
	})
}

func (b *Broker) addToTransaction(a AddToTransaction, done func(error)) {
	err := CheckPartitions(b.Table(), a.Partitions)
	if err == nil && a.Group != "" {
		err = checkGroup(a.Group)
	}
	switch {
	case err != nil:
		done(err)
	case a.Group == "":
		b.Enlist(a, done)
	default:
		b.offsetsTopic(b.by(a.Deadline), func(t *placement.Topic, err error) {
			if err != nil {
				done(Coordination(err))
				return
			}
			keeper := PartitionName{Topic: t.Name, Partition: group.PartitionOf(a.Group, int32(len(t.Partitions)))}
			a.Partitions = append(slices.Clone(a.Partitions), keeper)
			b.Enlist(a, done)
		})
	}
}

// CheckPartitions rejects partitions that a client cannot add to a transaction. Errors: fault.UnknownTopicOrPartition,
// fault.InvalidTopic for an internal one.
func CheckPartitions(table *placement.Table, partitions []PartitionName) error {
	for _, p := range partitions {
		switch t := table.Topics[p.Topic]; {
		case t == nil || p.Partition < 0 || int(p.Partition) >= len(t.Partitions):
			return fault.New(fault.UnknownTopicOrPartition, "partition %s/%d does not exist", p.Topic, p.Partition).
				WithHint("check the name with a topic listing")
		case t.Internal:
			return fault.New(fault.InvalidTopic, "topic %s is internal: no producer writes to it", p.Topic).
				WithHint("to commit offsets in a transaction, add their group")
		}
	}
	return nil
}

// Enlist implements Inner. On a full disk no transaction begins or grows; open ones still end.
func (b *Broker) Enlist(a AddToTransaction, done func(error)) {
	if !a.OnlyVerify && !b.room(rowBytes) {
		done(Coordination(diskFull()))
		return
	}
	partitions := make([]txn.TopicPartition, len(a.Partitions))
	for i, p := range a.Partitions {
		partitions[i] = txn.TopicPartition(p)
	}
	b.askTransactor(a.ID, a.Deadline, func(by time.Time) txn.Request {
		return txn.Add{
			Producer: txn.Producer{ID: a.Producer, Epoch: a.Epoch}, Partitions: partitions, OnlyVerify: a.OnlyVerify, Bump: a.Bump,
			ClientID: a.Who.ClientID, Deadline: by,
		}
	}, func(r txn.Reply) { done(r.Err) })
}

// EndTransaction implements Port.
func (b *Broker) EndTransaction(e EndTransaction, done func(EndedTransaction)) {
	b.askTransactor(e.ID, e.Deadline, func(by time.Time) txn.Request {
		return txn.End{Producer: txn.Producer{ID: e.Producer, Epoch: e.Epoch}, Commit: e.Commit, Bump: e.Bump, Await: e.Await, Deadline: by}
	}, func(r txn.Reply) {
		next := producerOf(r)
		done(EndedTransaction{Producer: next.ID, Epoch: next.Epoch, Err: r.Err})
	})
}

// AbortTransaction implements Port.
func (b *Broker) AbortTransaction(_ Who, id string, deadline time.Time, done func(error)) {
	if b.Table().Topics[config.TransactionsTopic] == nil {
		done(noTransactor(id))
		return
	}
	b.askTransactor(id, deadline, func(by time.Time) txn.Request { return txn.Abort{Deadline: by} }, func(r txn.Reply) { done(r.Err) })
}

// DescribeTransactions implements Port. It queries the coordinator only for ids with an open transaction, so that a request for
// thousands of ids does not activate their actors.
func (b *Broker) DescribeTransactions(_ Who, ids []string, deadline time.Time, done func([]DescribedTransaction)) {
	out := make([]DescribedTransaction, len(ids))
	var left atomic.Int64
	left.Store(int64(len(ids)) + 1)
	end := func() {
		if left.Add(-1) == 0 {
			done(out)
		}
	}
	for i, id := range ids {
		b.describeTransaction(id, b.by(deadline), func(r txn.Row, err error) {
			out[i] = b.described(r)
			if err != nil {
				out[i] = DescribedTransaction{Transactor: Transactor{id, record.NoProducer, -1}, StartMs: -1, Err: Coordination(err)}
			}
			end()
		})
	}
	end()
}

func (b *Broker) describeTransaction(id string, deadline time.Time, done func(txn.Row, error)) {
	t := b.Table().Topics[config.TransactionsTopic]
	if t == nil {
		done(txn.Row{}, noTransactor(id))
		return
	}
	p := txn.PartitionOf(id, int32(len(t.Partitions)))
	b.askRows(t, p, deadline, txn.Load{ID: id}, func(answer any, err error) {
		switch r, here := answer.(txn.Row); {
		case err != nil:
			done(r, err)
		case !here:
			done(r, fault.New(fault.NotCoordinator, "transactional id %q: this node does not lead %s/%d", id, t.Name, p).
				WithHint("find the coordinator again"))
		case r.State == txn.Dead:
			done(r, noTransactor(id))
		default:
			b.refreshTransaction(r, deadline, done)
		}
	})
}

// refreshTransaction queries the coordinator of an open transaction, because the stored row may list more partitions than the
// transaction has, and records its end late.
func (b *Broker) refreshTransaction(stored txn.Row, deadline time.Time, done func(txn.Row, error)) {
	if !stored.State.Open() {
		done(stored, nil)
		return
	}
	b.askTransactor(stored.ID, deadline, func(time.Time) txn.Request { return txn.Describe{} }, func(r txn.Reply) {
		row, _ := r.Answer.(txn.Row)
		done(row, r.Err)
	})
}

// ListTransactions implements Port.
func (b *Broker) ListTransactions(_ Who, deadline time.Time, done func([]DescribedTransaction, error)) {
	t := b.Table().Topics[config.TransactionsTopic]
	if t == nil {
		done(nil, nil)
		return
	}
	deadline = b.by(deadline)
	allRows(b, t, deadline, txn.List{}, func(rows []txn.Row, err error) {
		if err != nil {
			done(nil, Coordination(err))
			return
		}
		slices.SortFunc(rows, func(a, b txn.Row) int { return strings.Compare(a.ID, b.ID) })
		out := make([]DescribedTransaction, len(rows))
		var left atomic.Int64
		left.Store(int64(len(rows)) + 1)
		end := func() {
			if left.Add(-1) == 0 {
				done(out, nil)
			}
		}
		for i, stored := range rows {
			b.refreshTransaction(stored, deadline, func(r txn.Row, err error) {
				if err != nil {
					r = stored // the stored row was correct a moment ago
				}
				out[i] = b.described(r)
				end()
			})
		}
		end()
	})
}

func (b *Broker) described(r txn.Row) DescribedTransaction {
	d := DescribedTransaction{
		Transactor: Transactor{r.ID, r.Producer.ID, r.Producer.Epoch}, State: r.State.String(), Timeout: r.Timeout, StartMs: r.StartMs,
		ClientID: r.ClientID, Coordinator: b.c.Self,
	}
	for _, p := range r.Partitions {
		d.Partitions = append(d.Partitions, PartitionName(p))
	}
	return d
}

func noTransactor(id string) error {
	return fault.New(fault.TransactionalIDNotFound, "transactional id %q does not exist", id).
		WithHint("check the name with a listing of transactions")
}

// askTransactor sends a request to the coordinator of an id. request receives the deadline for the coordinator's response.
func (b *Broker) askTransactor(id string, deadline time.Time, request func(by time.Time) txn.Request, done func(txn.Reply)) {
	deadline = b.by(deadline)
	b.transactionsTopic(id, deadline, func(_ *placement.Topic, err error) {
		if err != nil {
			done(txn.Reply{Err: err})
			return
		}
		ref, err := b.c.Directory.Transactor(id)
		if err != nil {
			done(txn.Reply{Err: Coordination(err)})
			return
		}
		by := deadline.Add(-min(responseMargin, deadline.Sub(b.c.Now())/2))
		Ask(ref, deadline, request(by), func(r txn.Reply, err error) {
			if err != nil {
				r.Err = Coordination(err)
			}
			done(r)
		})
	})
}

// transactionsTopic finds the internal topic for a valid id, or creates it once every node can read it.
func (b *Broker) transactionsTopic(id string, deadline time.Time, done func(*placement.Topic, error)) {
	table := b.Table()
	if t, err := table.Topics[config.TransactionsTopic], txn.CheckID(id); t != nil || err != nil {
		done(t, err)
		return
	}
	if err := upgrading(table); err != nil { // a controller of an earlier build would create the topic regardless
		done(nil, err)
		return
	}
	b.internalTopic(config.TransactionsTopic, config.TransactionsPartitions, deadline, func(t *placement.Topic, err error) {
		done(t, Coordination(afterUpgrade(err)))
	})
}

// upgrading fails while a node with an earlier build prevents transactions. Error: fault.CoordinatorNotAvailable.
func upgrading(table *placement.Table) error {
	if table.Topics[config.TransactionsTopic] != nil {
		return nil
	}
	return afterUpgrade(meta.KnowTransactions(table))
}

// afterUpgrade converts the error that a node's build is too old for the transactions topic into one that clients retry.
func afterUpgrade(err error) error {
	var refusal *fault.Error
	if !errors.As(err, &refusal) || refusal.Code != fault.UnsupportedVersion {
		return err
	}
	return fault.New(fault.CoordinatorNotAvailable, "transactions begin when every node has a build that knows them: %s", refusal.Message).
		WithHint("finish the upgrade of all nodes, then try again")
}

func (b *Broker) by(deadline time.Time) time.Time {
	if deadline.IsZero() {
		return b.c.Now().Add(defaultTxnRequestTimeout)
	}
	return deadline
}

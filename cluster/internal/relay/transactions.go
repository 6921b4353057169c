package relay

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var transactionsTopic = broker.TopicRef{Name: config.TransactionsTopic}

// txnPartition returns the partition that stores a transactional id; its leader is the coordinator. Before the transactions topic
// exists, it returns the zero value, so builds without transactions never receive a request about one.
func (r *Relay) txnPartition(id string) target {
	t, err := r.Topic(broker.Who{}, transactionsTopic)
	if err != nil {
		return target{}
	}
	return target{transactionsTopic, txn.PartitionOf(id, int32(len(t.Partitions)))}
}

// askTxnCoordinator sends a request to the coordinator of an id, and retries until one responds: unlike a group member, a
// producer has nothing more to send to a new coordinator. It does not wait for an upgrade to finish.
func askTxnCoordinator[A any](r *Relay, id string, deadline time.Time, q brokerRequest, refused A, errOf func(*A) *error, done func(A)) {
	asked := 0
	e := splitRequest[string, A]{
		r: r, deadline: deadline, items: []string{id}, target: r.txnPartition, errOf: errOf, refused: refused,
		idempotent: true, awaitCoordinator: meta.KnowTransactions(r.Table()) == nil,
		ask: func([]string) brokerRequest { asked++; return q },
		done: func(a []A) {
			err := errOf(&a[0])
			*err = broker.Coordination(*err)
			if end, ok := q.(endTransaction); ok && asked > 1 {
				*err = end.repeated(*err)
			}
			done(a[0])
		},
	}
	e.run()
}

func errOfItem(a *itemError) *error { return &a.Err }

// respondError returns the callback for a single-item request whose only result is an error.
func respondError(respond func(any)) func(error) {
	return func(err error) { respond(responses[itemError]{itemErrors([]error{err})}) }
}

// initProducer is the forwarded form of Broker.InitProducer, with a transactional id.
type initProducer struct{ Init broker.InitProducer }

func (q initProducer) serve(p broker.Inner, respond func(any)) func() {
	p.InitProducer(q.Init, func(a broker.InitedProducer) { respond(responses[broker.InitedProducer]{[]broker.InitedProducer{a}}) })
	return nil
}

// InitProducer implements broker.Port.
func (r *Relay) InitProducer(p broker.InitProducer, done func(broker.InitedProducer)) {
	if p.TransactionalID == nil {
		r.Inner.InitProducer(p, done)
		return
	}
	p.Deadline = r.by(p.Deadline)
	askTxnCoordinator(r, *p.TransactionalID, p.Deadline, initProducer{p}, broker.InitedProducer{ID: record.NoProducer, Epoch: -1},
		func(a *broker.InitedProducer) *error { return &a.Err }, done)
}

// addToTransaction is the forwarded form of Broker.AddToTransaction, or Enlist.
type addToTransaction struct {
	Add     broker.AddToTransaction
	Replica bool // the request comes from a replica: Enlist
}

func (q addToTransaction) serve(p broker.Inner, respond func(any)) func() {
	if q.Replica {
		p.Enlist(q.Add, respondError(respond))
	} else {
		p.AddToTransaction(q.Add, respondError(respond))
	}
	return nil
}

// AddToTransaction implements broker.Port. A partition that this node does not know is rejected without forwarding.
func (r *Relay) AddToTransaction(a broker.AddToTransaction, done func(error)) {
	if err := broker.CheckPartitions(r.Table(), a.Partitions); err != nil {
		done(err)
		return
	}
	r.add(addToTransaction{Add: a}, done)
}

// Enlist implements broker.Inner.
func (r *Relay) Enlist(a broker.AddToTransaction, done func(error)) {
	r.add(addToTransaction{Add: a, Replica: true}, done)
}

func (r *Relay) add(q addToTransaction, done func(error)) {
	q.Add.Deadline = r.by(q.Add.Deadline)
	askTxnCoordinator(r, q.Add.ID, q.Add.Deadline, q, itemError{}, errOfItem, func(a itemError) { done(a.Err) })
}

// endTransaction is the forwarded form of Broker.EndTransaction.
type endTransaction struct{ End broker.EndTransaction }

func (q endTransaction) serve(p broker.Inner, respond func(any)) func() {
	p.EndTransaction(q.End, func(a broker.EndedTransaction) {
		respond(responses[broker.EndedTransaction]{[]broker.EndedTransaction{a}})
	})
	return nil
}

// repeated translates the error of an EndTransaction that was sent more than once. A producer that is fenced on its first attempt
// assumes that its commit failed, but here an earlier attempt may have succeeded. So the producer must retry by itself.
func (q endTransaction) repeated(err error) error {
	if code := fault.CodeOf(err); q.End.Commit && (code == fault.ProducerFenced || code == fault.InvalidProducerIDMapping) {
		return fault.New(fault.CoordinatorNotAvailable, "the coordinator of %q has changed during the commit", q.End.ID).WithHint("ask again")
	}
	return err
}

// EndTransaction implements broker.Port.
func (r *Relay) EndTransaction(e broker.EndTransaction, done func(broker.EndedTransaction)) {
	e.Deadline = r.by(e.Deadline)
	askTxnCoordinator(r, e.ID, e.Deadline, endTransaction{e}, broker.EndedTransaction{Producer: record.NoProducer, Epoch: -1},
		func(a *broker.EndedTransaction) *error { return &a.Err }, done)
}

// describeTransactions is the forwarded form of Broker.DescribeTransactions.
type describeTransactions struct {
	Who      broker.Who
	IDs      []string
	Deadline time.Time
}

func (q describeTransactions) serve(p broker.Inner, respond func(any)) func() {
	p.DescribeTransactions(q.Who, q.IDs, q.Deadline, func(d []broker.DescribedTransaction) {
		respond(responses[broker.DescribedTransaction]{d})
	})
	return nil
}

// DescribeTransactions implements broker.Port.
func (r *Relay) DescribeTransactions(who broker.Who, ids []string, deadline time.Time, done func([]broker.DescribedTransaction)) {
	deadline = r.by(deadline)
	e := splitRequest[string, broker.DescribedTransaction]{
		r: r, deadline: deadline, items: ids, target: r.txnPartition, idempotent: true, awaitCoordinator: true,
		ask:   func(ids []string) brokerRequest { return describeTransactions{who, ids, deadline} },
		errOf: func(d *broker.DescribedTransaction) *error { return &d.Err },
		done: func(d []broker.DescribedTransaction) {
			for i := range d {
				d[i].ID, d[i].Err = ids[i], broker.Coordination(d[i].Err)
			}
			done(d)
		},
	}
	e.run()
}

// listTransactions is the forwarded form of Broker.ListTransactions.
type listTransactions struct {
	Who      broker.Who
	Deadline time.Time
}

func (q listTransactions) serve(p broker.Inner, respond func(any)) func() {
	p.ListTransactions(q.Who, q.Deadline, func(l []broker.DescribedTransaction, err error) {
		if err != nil {
			respond(err)
			return
		}
		respond(responses[broker.DescribedTransaction]{l})
	})
	return nil
}

// ListTransactions implements broker.Port: it merges the ids of all coordinators.
func (r *Relay) ListTransactions(who broker.Who, deadline time.Time, done func([]broker.DescribedTransaction, error)) {
	deadline = r.by(deadline)
	listing[broker.DescribedTransaction]{
		r: r, topic: transactionsTopic, deadline: deadline, ask: listTransactions{who, deadline}, done: done,
		name: func(d broker.DescribedTransaction) string { return d.ID },
	}.run(0)
}

// abortTransaction is the forwarded form of Broker.AbortTransaction.
type abortTransaction struct {
	Who      broker.Who
	ID       string
	Deadline time.Time
}

func (q abortTransaction) serve(p broker.Inner, respond func(any)) func() {
	p.AbortTransaction(q.Who, q.ID, q.Deadline, respondError(respond))
	return nil
}

// AbortTransaction implements broker.Port. A lost request is not retried: the retry might abort a later transaction.
func (r *Relay) AbortTransaction(who broker.Who, id string, deadline time.Time, done func(error)) {
	deadline = r.by(deadline)
	e := splitRequest[string, itemError]{
		r: r, deadline: deadline, items: []string{id}, target: r.txnPartition, errOf: errOfItem,
		ask:  func([]string) brokerRequest { return abortTransaction{who, id, deadline} },
		done: func(a []itemError) { done(broker.Coordination(a[0].Err)) },
	}
	e.run()
}

// mark is the forwarded form of Broker.Mark, or AbortInPartition.
type mark struct {
	Mark   broker.Mark
	ByHand bool
}

func (q mark) serve(p broker.Inner, respond func(any)) func() {
	if q.ByHand {
		p.AbortInPartition(q.Mark, respondError(respond))
	} else {
		p.Mark(q.Mark, respondError(respond))
	}
	return nil
}

// Mark implements broker.Inner.
func (r *Relay) Mark(m broker.Mark, done func(error)) { r.mark(mark{Mark: m}, done) }

// AbortInPartition implements broker.Port.
func (r *Relay) AbortInPartition(m broker.Mark, done func(error)) {
	if _, err := r.Topic(broker.Who{}, transactionsTopic); err != nil { // the leader's build may not know the request
		done(fault.New(fault.InvalidTransactionState, "producer %d has no open transaction in %s/%d: this cluster has never had one",
			m.Marker.Producer, m.Topic, m.Partition))
		return
	}
	r.mark(mark{Mark: m, ByHand: true}, done)
}

func (r *Relay) mark(q mark, done func(error)) {
	q.Mark.Deadline = r.by(q.Mark.Deadline)
	e := splitRequest[mark, itemError]{
		r: r, deadline: q.Mark.Deadline, items: []mark{q}, idempotent: !q.ByHand, errOf: errOfItem,
		target: func(q mark) target { return targetOf(q.Mark.Topic, q.Mark.Partition) },
		ask:    func(q []mark) brokerRequest { return q[0] },
		done:   func(a []itemError) { done(a[0].Err) },
	}
	e.run()
}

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

// decider is where the row of a transactional id is: the leader there has its coordinator. Before the first id of all it
// is this member, so builds without transactions never get a question about one.
func (r *Relay) decider(id string) place {
	t, err := r.Topic(broker.Who{}, transactionsTopic)
	if err != nil {
		return place{}
	}
	return place{transactionsTopic, txn.PartitionOf(id, int32(len(t.Partitions)))}
}

// askDecider asks the coordinator of an id until one answers: unlike members of a group, a producer has nothing more to tell
// the next one. Only an upgrade is not waited for.
func askDecider[A any](r *Relay, id string, deadline time.Time, q question, refused A, errOf func(*A) *error, done func(A)) {
	asked := 0
	e := errand[string, A]{
		r: r, deadline: deadline, items: []string{id}, place: r.decider, errOf: errOf, refused: refused,
		twice: true, patient: meta.KnowTransactions(r.Table()) == nil,
		ask: func([]string) question { asked++; return q },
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

func errOfRefusal(a *refusal) *error { return &a.Err }

// answerError answers a question of one item, of which only an error can be said.
func answerError(answer func(any)) func(error) {
	return func(err error) { answer(answers[refusal]{[]refusal{{err}}}) }
}

// initProducer is InitProducer of a broker, with a transactional id.
type initProducer struct{ Init broker.InitProducer }

func (q initProducer) put(p broker.Inner, answer func(any)) func() {
	p.InitProducer(q.Init, func(a broker.InitedProducer) { answer(answers[broker.InitedProducer]{[]broker.InitedProducer{a}}) })
	return nil
}

// InitProducer implements broker.Port.
func (r *Relay) InitProducer(p broker.InitProducer, done func(broker.InitedProducer)) {
	if p.TransactionalID == nil {
		r.Inner.InitProducer(p, done)
		return
	}
	p.Deadline = r.by(p.Deadline)
	askDecider(r, *p.TransactionalID, p.Deadline, initProducer{p}, broker.InitedProducer{ID: record.NoProducer, Epoch: -1},
		func(a *broker.InitedProducer) *error { return &a.Err }, done)
}

// addToTransaction is AddToTransaction of a broker, or Enlist.
type addToTransaction struct {
	Add     broker.AddToTransaction
	Replica bool // asks
}

func (q addToTransaction) put(p broker.Inner, answer func(any)) func() {
	if q.Replica {
		p.Enlist(q.Add, answerError(answer))
	} else {
		p.AddToTransaction(q.Add, answerError(answer))
	}
	return nil
}

// AddToTransaction implements broker.Port. A partition that is not known here is not waited for elsewhere.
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
	askDecider(r, q.Add.ID, q.Add.Deadline, q, refusal{}, errOfRefusal, func(a refusal) { done(a.Err) })
}

// endTransaction is EndTransaction of a broker.
type endTransaction struct{ End broker.EndTransaction }

func (q endTransaction) put(p broker.Inner, answer func(any)) func() {
	p.EndTransaction(q.End, func(a broker.EndedTransaction) {
		answer(answers[broker.EndedTransaction]{[]broker.EndedTransaction{a}})
	})
	return nil
}

// repeated is the refusal of an end that was asked for more than once. A producer that is fenced at its first try takes its
// commit for refused, but here an earlier one may have gone through: so it has to try again itself.
func (q endTransaction) repeated(err error) error {
	if code := fault.CodeOf(err); q.End.Commit && (code == fault.ProducerFenced || code == fault.InvalidProducerIDMapping) {
		return fault.New(fault.CoordinatorNotAvailable, "the coordinator of %q has changed during the commit", q.End.ID).WithHint("ask again")
	}
	return err
}

// EndTransaction implements broker.Port.
func (r *Relay) EndTransaction(e broker.EndTransaction, done func(broker.EndedTransaction)) {
	e.Deadline = r.by(e.Deadline)
	askDecider(r, e.ID, e.Deadline, endTransaction{e}, broker.EndedTransaction{Producer: record.NoProducer, Epoch: -1},
		func(a *broker.EndedTransaction) *error { return &a.Err }, done)
}

// describeTransactions is DescribeTransactions of a broker.
type describeTransactions struct {
	Who      broker.Who
	IDs      []string
	Deadline time.Time
}

func (q describeTransactions) put(p broker.Inner, answer func(any)) func() {
	p.DescribeTransactions(q.Who, q.IDs, q.Deadline, func(d []broker.DescribedTransaction) {
		answer(answers[broker.DescribedTransaction]{d})
	})
	return nil
}

// DescribeTransactions implements broker.Port.
func (r *Relay) DescribeTransactions(who broker.Who, ids []string, deadline time.Time, done func([]broker.DescribedTransaction)) {
	deadline = r.by(deadline)
	e := errand[string, broker.DescribedTransaction]{
		r: r, deadline: deadline, items: ids, place: r.decider, twice: true, patient: true,
		ask:   func(ids []string) question { return describeTransactions{who, ids, deadline} },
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

// listTransactions is ListTransactions of a broker.
type listTransactions struct {
	Who      broker.Who
	Deadline time.Time
}

func (q listTransactions) put(p broker.Inner, answer func(any)) func() {
	p.ListTransactions(q.Who, q.Deadline, func(l []broker.DescribedTransaction, err error) {
		if err != nil {
			answer(err)
			return
		}
		answer(answers[broker.DescribedTransaction]{l})
	})
	return nil
}

// ListTransactions implements broker.Port: the ids of all who coordinate some.
func (r *Relay) ListTransactions(who broker.Who, deadline time.Time, done func([]broker.DescribedTransaction, error)) {
	deadline = r.by(deadline)
	listing[broker.DescribedTransaction]{
		r: r, topic: transactionsTopic, deadline: deadline, ask: listTransactions{who, deadline}, done: done,
		name: func(d broker.DescribedTransaction) string { return d.ID },
	}.run(0)
}

// abortTransaction is AbortTransaction of a broker.
type abortTransaction struct {
	Who      broker.Who
	ID       string
	Deadline time.Time
}

func (q abortTransaction) put(p broker.Inner, answer func(any)) func() {
	p.AbortTransaction(q.Who, q.ID, q.Deadline, answerError(answer))
	return nil
}

// AbortTransaction implements broker.Port. What got lost on the way is not asked again: it might hit a later transaction.
func (r *Relay) AbortTransaction(who broker.Who, id string, deadline time.Time, done func(error)) {
	deadline = r.by(deadline)
	e := errand[string, refusal]{
		r: r, deadline: deadline, items: []string{id}, place: r.decider, errOf: errOfRefusal,
		ask:  func([]string) question { return abortTransaction{who, id, deadline} },
		done: func(a []refusal) { done(broker.Coordination(a[0].Err)) },
	}
	e.run()
}

// mark is Mark of a broker, or AbortInPartition.
type mark struct {
	Mark   broker.Mark
	ByHand bool
}

func (q mark) put(p broker.Inner, answer func(any)) func() {
	if q.ByHand {
		p.AbortInPartition(q.Mark, answerError(answer))
	} else {
		p.Mark(q.Mark, answerError(answer))
	}
	return nil
}

// Mark implements broker.Inner.
func (r *Relay) Mark(m broker.Mark, done func(error)) { r.mark(mark{Mark: m}, done) }

// AbortInPartition implements broker.Port.
func (r *Relay) AbortInPartition(m broker.Mark, done func(error)) {
	if _, err := r.Topic(broker.Who{}, transactionsTopic); err != nil { // its leader may not know the question
		done(fault.New(fault.InvalidTransactionState, "producer %d has no open transaction in %s/%d: this cluster has never had one",
			m.Marker.Producer, m.Topic, m.Partition))
		return
	}
	r.mark(mark{Mark: m, ByHand: true}, done)
}

func (r *Relay) mark(q mark, done func(error)) {
	q.Mark.Deadline = r.by(q.Mark.Deadline)
	e := errand[mark, refusal]{
		r: r, deadline: q.Mark.Deadline, items: []mark{q}, twice: !q.ByHand, errOf: errOfRefusal,
		place: func(q mark) place { return placeOf(q.Mark.Topic, q.Mark.Partition) },
		ask:   func(q []mark) question { return q[0] },
		done:  func(a []refusal) { done(a[0].Err) },
	}
	e.run()
}

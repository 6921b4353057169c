package relay

import (
	"github.com/millstream-io/millstream/cluster/broker"
)

// produce is broker.Produce for another member.
type produce struct{ broker.Produce }

func (q produce) put(p broker.Inner, answer func(any)) func() {
	p.Produce(q.Produce, func(a broker.Produced) { answer(a) })
	return nil
}

// produceWithin is a produce that names a transaction: a message of its own, because earlier builds must not take it for less.
type produceWithin struct{ produce }

// produceIf is a produce that expects an end of the log, likewise: an earlier build refuses it, and appends nothing.
type produceIf struct{ produce }

// Produce implements broker.Port.
func (r *Relay) Produce(p broker.Produce, done func(broker.Produced)) {
	to := r.lead(place{broker.TopicRef{Name: p.Topic, ID: p.TopicID}, p.Partition})
	if to.member == r.o.Self {
		r.Inner.Produce(p, done)
		return
	}
	q := question(produce{p})
	if p.ExpectEnd != nil {
		q = produceIf{produce{p}}
	} else if p.TransactionalID != "" {
		q = produceWithin{produce{p}}
	}
	ask(r, to, len(p.Frame), p.Deadline, q, func(a broker.Produced, err error) {
		if err != nil {
			a = broker.Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: err}
		}
		a.Err = r.heard(to.member, a.Err)
		done(a)
	})
}

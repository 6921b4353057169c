package relay

import (
	"github.com/millstream-io/millstream/cluster/broker"
)

// produce is the forwarded form of Broker.Produce.
type produce struct{ broker.Produce }

func (q produce) serve(p broker.Inner, respond func(any)) func() {
	p.Produce(q.Produce, func(a broker.Produced) { respond(a) })
	return nil
}

// produceWithin is a produce within a transaction. It is a separate message, so that earlier builds cannot mistake it for a plain
// one.
type produceWithin struct{ produce }

// produceIf is a produce with an expected log end offset. It is a separate message too: an earlier build rejects it, and appends
// nothing.
type produceIf struct{ produce }

// Produce implements broker.Port.
func (r *Relay) Produce(p broker.Produce, done func(broker.Produced)) {
	to := r.lead(target{broker.TopicRef{Name: p.Topic, ID: p.TopicID}, p.Partition})
	if to.member == r.o.Self {
		r.Inner.Produce(p, done)
		return
	}
	q := brokerRequest(produce{p})
	if p.ExpectEnd != nil {
		q = produceIf{produce{p}}
	} else if p.TransactionalID != "" {
		q = produceWithin{produce{p}}
	}
	ask(r, to, len(p.Frame), p.Deadline, q, func(a broker.Produced, err error) {
		if err != nil {
			a = broker.Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: err}
		}
		a.Err = r.remoteError(to.member, a.Err)
		done(a)
	})
}

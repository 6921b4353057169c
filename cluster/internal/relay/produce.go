package relay

import (
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/unapplied"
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
	at := target{broker.TopicRef{Name: p.Topic, ID: p.TopicID}, p.Partition}
	r.write(p.Who, at, p.Deadline, &produceCall{request: p, done: done})
}

// produceCall is a Produce in progress. The log does not change a frame that it rejects as unapplied, so that can be sent again.
type produceCall struct {
	request  broker.Produce
	response broker.Produced
	done     func(broker.Produced)
}

func (c *produceCall) refuse(err error) { c.response = failedProduce(err) }

func (c *produceCall) finish() { c.done(c.response) }

func (c *produceCall) send(r *Relay, to route, responded func(bool, error)) {
	r.produceAt(to, c.request, func(a broker.Produced) {
		if c.response = a; unapplied.Is(a.Err) {
			responded(false, a.Err)
			return
		}
		responded(mayBeStored(a.Err), nil)
	})
}

func (r *Relay) produceAt(to route, p broker.Produce, done func(broker.Produced)) {
	if to.member == r.o.Self {
		r.Inner.Produce(p, done)
		return
	}
	p.TopicID = to.idOf(p.Topic, p.TopicID)
	q := brokerRequest(produce{p})
	if p.ExpectEnd != nil {
		q = produceIf{produce{p}}
	} else if p.TransactionalID != "" {
		q = produceWithin{produce{p}}
	}
	ask(r, to, len(p.Frame), p.Deadline, q, func(a broker.Produced, err error) {
		if err != nil {
			a = failedProduce(err)
		}
		a.Err = r.remoteError(to.member, a.Err)
		done(a)
	})
}

func failedProduce(err error) broker.Produced {
	return broker.Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: err}
}

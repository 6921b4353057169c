package jetstream

import (
	"slices"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// outBatch is the outgoing messages built from one Take. It is pooled, so that a waiting pump holds no buffer.
type outBatch struct {
	out       []router.Outgoing
	recipient []recipient // of each message
	text      []byte      // subjects and headers
	bytes     int         // as max_bytes counts them
}

// recipient names the pull that a message is for, and the index of its delivery; -1 for a status.
type recipient struct {
	to       *pull
	delivery int
}

var outBatches = sync.Pool{New: func() any { return new(outBatch) }}

// deliver distributes the records taken from c among the waiting pulls, round-robin, and releases those that reach no client.
// If only is not nil, they are all for that pull.
func (p *pump) deliver(c *consumer, taken *broker.Taken, only *pull) {
	p.position = taken.Delivered
	if len(taken.Records) == 0 {
		return
	}
	p.pending = taken.Deliveries[len(taken.Deliveries)-1].Pending
	p.readMail() // subscribers may have gone, or the deliver subject may have changed
	p.send()
	sh := outBatches.Get().(*outBatch)
	shared := 0
	if p.consumer != nil {
		shared = p.share(sh, taken, only)
		p.memory.delivered += int64(sh.bytes)
		p.pace.spent(p.now, sh.bytes, p.consumer.RateLimit)
	}
	var unsent []queue.Settlement
	giveBack := func(d queue.Delivery) {
		unsent = append(unsent, queue.Settlement{Offset: d.Offset, Outcome: queue.Unsent, Count: d.Count})
	}
	for _, i := range p.cs.s.sender.Send(sh.out) {
		if pc := sh.recipient[i]; pc.delivery >= 0 {
			giveBack(taken.Deliveries[pc.delivery])
			p.end(pc.to, silence)
		}
	}
	for _, d := range taken.Deliveries[shared:] {
		giveBack(d)
	}
	p.resume.advance(taken.Deliveries, unsent)
	if len(unsent) > 0 { // if this fails, they are redelivered after their ack wait
		at := c.st.at(p.who(), p.now.Add(brokerTimeout))
		p.cs.s.unguarded.Settle(at, stream.Settle{Name: p.key.name, Settlements: unsent}, func(stream.Done, error) {})
	}
	for _, pc := range sh.recipient {
		if pc.to != nil {
			p.bill(pc.to)
		}
		if w := pc.to; w != nil && !w.ended && w.round != p.begun {
			w.round, w.beat = p.begun, p.now.Add(w.heartbeat)
			p.applyBackpressure(w)
		}
	}
	p.sweep()
	clear(sh.out)
	clear(sh.recipient)
	*sh = outBatch{out: sh.out[:0], recipient: sh.recipient[:0], text: sh.text[:0]}
	outBatches.Put(sh)
}

// share assigns records to the ready pulls, round-robin, and returns how many were assigned.
func (p *pump) share(sh *outBatch, taken *broker.Taken, only *pull) (shared int) {
	ack := nats.Ack{Stream: p.key.stream, Consumer: p.key.name}
	turn, pulls := 0, p.pulls
	var pin []record.Header
	if only != nil {
		pulls, pin = []*pull{only}, pinHeader(taken.Award.PinID)
		p.moveToEnd(only)
	}
	for ; shared < len(taken.Records); shared++ {
		m := p.message(sh, &ack, &taken.Records[shared], &taken.Deliveries[shared], pin)
		size := len(m.Subject) + len(m.Reply) + len(m.Header) + len(m.Payload)
		var w *pull
		for tried := 0; w == nil && tried < len(pulls); tried++ {
			w, turn = pulls[turn], (turn+1)%len(pulls)
			if p.abandoned(w) || w.crowded.Load() || p.held(w) {
				w = nil
			} else if w.bytesLeft > 0 && size > w.bytesLeft {
				p.end(w, exceedsMaxBytes)
				w = nil
			}
		}
		if w == nil {
			break
		}
		p.appendStatuses(sh)
		sh.out, sh.recipient = append(sh.out, w.outgoing(m)), append(sh.recipient, recipient{w, shared})
		sh.bytes += size
		w.unbilled += size
		p.charge(w, size)
	}
	p.appendStatuses(sh)
	// Rotate, so that the pull whose turn is next comes first.
	slices.Reverse(pulls[:turn])
	slices.Reverse(pulls[turn:])
	slices.Reverse(pulls)
	return shared
}

// appendStatuses appends the statuses queued meanwhile to the messages so far.
func (p *pump) appendStatuses(sh *outBatch) {
	for _, o := range p.out {
		sh.out, sh.recipient = append(sh.out, o), append(sh.recipient, recipient{delivery: -1})
	}
	p.out = nil
}

// message converts a delivery to a NATS message.
func (p *pump) message(sh *outBatch, ack *nats.Ack, r *record.Record, d *queue.Delivery, pin []record.Header) (m nats.Message) {
	if len(pin) > 0 {
		r = withoutPinHeader(r)
	}
	if c := p.consumer; c.HeadersOnly {
		m, sh.text = c.st.message(sh.text, r, append(pin, numberHeader("Nats-Msg-Size", len(r.Value)))...)
		m.Payload = nil
	} else {
		m, sh.text = c.st.message(sh.text, r, pin...)
	}
	ack.Deliveries, ack.StreamSequence, ack.ConsumerSequence = uint64(d.Count), sequenceOf(d.Offset), p.resume.base+d.Sequence
	ack.TimeNs, ack.Pending = timeOf(r).UnixNano(), uint64(d.Pending)
	start := len(sh.text)
	sh.text = nats.AppendAck(sh.text, ack)
	m.Reply = sh.text[start:]
	return m
}

// charge counts a message against the pull that receives it.
func (p *pump) charge(w *pull, size int) {
	if w == p.push {
		p.chargePush(size)
		return
	}
	w.served = true
	w.left--
	if w.bytesLeft == 0 {
		if w.left == 0 {
			p.end(w, silence)
		}
		return
	}
	w.bytesLeft -= size
	if w.bytesLeft == 0 {
		p.end(w, silence)
	} else if w.left == 0 {
		p.end(w, batchCompleted) // clients count the bytes that they have requested
	}
}

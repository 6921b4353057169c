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

// shipment is the messages that the answer of one Take becomes. It is pooled, so that a pump that waits holds no buffer.
type shipment struct {
	out    []router.Outgoing
	parcel []parcel // of each message
	text   []byte   // subjects and headers
	bytes  int      // as max_bytes counts them
}

// parcel says for whom a message is, and which delivery; -1 for a status.
type parcel struct {
	to       *pull
	delivery int
}

var shipments = sync.Pool{New: func() any { return new(shipment) }}

// deliver shares out what was taken from c among those who wait, in their turn and message by message, and gives back what
// nobody has got.
func (p *pump) deliver(c *consumer, taken *broker.Taken) {
	if p.position = taken.Delivered; len(taken.Records) == 0 {
		return
	}
	p.pending = taken.Deliveries[len(taken.Deliveries)-1].Pending
	p.readMail() // subscribers may have gone, or the deliver subject is another
	p.send()
	sh := shipments.Get().(*shipment)
	shared := 0
	if p.consumer != nil {
		shared = p.share(sh, taken)
		p.pace.spent(p.now, sh.bytes, p.consumer.RateLimit)
	}
	var unsent []queue.Settlement
	giveBack := func(d queue.Delivery) {
		unsent = append(unsent, queue.Settlement{Offset: d.Offset, Outcome: queue.Unsent, Count: d.Count})
	}
	for _, i := range p.cs.s.sender.Send(sh.out) {
		if pc := sh.parcel[i]; pc.delivery >= 0 {
			giveBack(taken.Deliveries[pc.delivery])
			p.end(pc.to, silence)
		}
	}
	for _, d := range taken.Deliveries[shared:] {
		giveBack(d)
	}
	if len(unsent) > 0 { // where this fails, they come again when the wait for their acknowledgement is over
		at := c.st.at(p.who(), p.now.Add(patience))
		p.cs.s.unguarded.Settle(at, stream.Settle{Name: p.key.name, Settlements: unsent}, func(stream.Done, error) {})
	}
	for _, pc := range sh.parcel {
		if pc.to != nil {
			p.bill(pc.to)
		}
		if w := pc.to; w != nil && !w.ended && w.round != p.begun {
			w.round, w.beat = p.begun, p.now.Add(w.heartbeat)
			p.mindCrowd(w)
		}
	}
	p.sweep()
	clear(sh.out)
	clear(sh.parcel)
	*sh = shipment{out: sh.out[:0], parcel: sh.parcel[:0], text: sh.text[:0]}
	shipments.Put(sh)
}

// share gives each pull that is ready one record after the other, and returns how many records have found one.
func (p *pump) share(sh *shipment, taken *broker.Taken) (shared int) {
	ack := nats.Ack{Stream: p.key.stream, Consumer: p.key.name}
	turn := 0
	for ; shared < len(taken.Records); shared++ {
		m := p.message(sh, &ack, &taken.Records[shared], &taken.Deliveries[shared])
		size := len(m.Subject) + len(m.Reply) + len(m.Header) + len(m.Payload)
		var w *pull
		for tried := 0; w == nil && tried < len(p.pulls); tried++ {
			w, turn = p.pulls[turn], (turn+1)%len(p.pulls)
			if p.deserted(w) || w.crowded.Load() || p.held(w) {
				w = nil
			} else if w.bytesLeft > 0 && size > w.bytesLeft {
				p.end(w, exceedsMaxBytes)
				w = nil
			}
		}
		if w == nil {
			break
		}
		p.stow(sh)
		sh.out, sh.parcel = append(sh.out, w.outgoing(m)), append(sh.parcel, parcel{w, shared})
		sh.bytes += size
		w.unbilled += size
		p.charge(w, size)
	}
	p.stow(sh)
	// Whose turn it is comes first.
	slices.Reverse(p.pulls[:turn])
	slices.Reverse(p.pulls[turn:])
	slices.Reverse(p.pulls)
	return shared
}

// stow puts what was said meanwhile behind the messages so far.
func (p *pump) stow(sh *shipment) {
	for _, o := range p.out {
		sh.out, sh.parcel = append(sh.out, o), append(sh.parcel, parcel{delivery: -1})
	}
	p.out = nil
}

// message is a delivery as clients see it.
func (p *pump) message(sh *shipment, ack *nats.Ack, r *record.Record, d *queue.Delivery) (m nats.Message) {
	if c := p.consumer; c.HeadersOnly {
		m, sh.text = c.st.message(sh.text, r, numberHeader("Nats-Msg-Size", len(r.Value)))
		m.Payload = nil
	} else {
		m, sh.text = c.st.message(sh.text, r)
	}
	ack.Deliveries, ack.StreamSequence, ack.ConsumerSequence = uint64(d.Count), sequenceOf(d.Offset), d.Sequence
	ack.TimeNs, ack.Pending = timeOf(r).UnixNano(), uint64(d.Pending)
	start := len(sh.text)
	sh.text = nats.AppendAck(sh.text, ack)
	m.Reply = sh.text[start:]
	return m
}

// charge counts a message against who gets it.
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
	if w.bytesLeft -= size; w.bytesLeft == 0 {
		p.end(w, silence)
	} else if w.left == 0 {
		p.end(w, batchCompleted) // clients count the bytes that they have asked for
	}
}

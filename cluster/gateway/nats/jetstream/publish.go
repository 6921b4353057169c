package jetstream

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Bytes of publishes that may be under way. A batch counts as leastBatchBytes at least, which bounds how many there are: a
// reader that waits finds more in its socket, and makes larger ones.
const (
	mostBytes          = 128 << 20
	mostBytesOfSession = 16 << 20
	mostOpenBytes      = 1 << 20 // of one connection, that are gathered and not sent
	leastBatchBytes    = 32 << 10
)

// conditionsLast is how long after a condition all publishes of a stream are decided on its index. A condition is decided again
// whenever another append comes between, so plain ones beside it could keep it out for ever.
const conditionsLast = time.Minute

// A connection holds its publishes back for leaderWait while a stream has no leader, which is longer than an election takes.
const (
	leaderWait = 3 * time.Second
	leaderPoll = 10 * time.Millisecond
)

// mostKeptHeaders is how many names of headers a connection keeps from one read to the next, to use them again.
const mostKeptHeaders = 64

// publisher gathers the publishes of a connection into batches, and knows which are under way. It is the reader's.
//
// A batch goes one of two ways: straight to the log, or to the stream's index to be decided. Each way keeps its order.
// Invariant: the batches of a stream that are under way all go the same way.
type publisher struct {
	s      *Service
	client router.Client
	bytes  *budget.Bytes

	writes    writes
	next      proposal
	open      map[record.TopicID]*batch
	openBytes int
	nowMs     int64 // when the first of the open messages came
	flights   []flight

	leaderless time.Time      // when the wait for a leader began that has not ended well
	awaited    record.TopicID // whose that was
}

// flight is a batch that is under way.
type flight struct {
	st      *streamView
	decided bool
	silent  bool          // some of its messages get no answer
	done    chan struct{} // closed when it is committed or refused
}

func (f flight) over() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// publish takes a message if a stream has its subject.
func (p *publisher) publish(m *nats.Message) bool {
	c := p.s.current()
	st := c.subjects().find(m.Subject)
	if st == nil || p.s.guarded && (router.IsInbox(m.Subject) || router.IsSealed(m.Subject)) {
		return false
	}
	var refusal *apiError
	if p.s.guarded {
		right := p.rightTo(st, c.version)
		if refusal = right.denied; refusal != nil && !right.visible {
			return false // for this user there is no such stream
		}
	}
	inbox := m.Reply
	if st.client.NoAck {
		inbox = nil
	} else if p.s.guarded {
		m.Reply = nil
	}
	if refusal == nil {
		refusal = p.next.read(st, m)
	}
	if refusal != nil {
		if len(inbox) > 0 {
			p.client.Send([]router.Outgoing{{To: inbox, Message: nats.Message{Payload: appendRefusal(nil, st, refusal)}}})
		} else {
			p.s.unstored(LossRefused)
		}
		return true
	}
	size := record.RecordSize(&p.next.Record) + len(inbox)
	if p.openBytes+size > mostOpenBytes {
		p.flush()
	}
	if p.openBytes == 0 {
		p.nowMs = p.s.now().UnixMilli()
	}
	p.next.Record.TimestampMs = p.nowMs
	p.batchFor(st, size).add(&p.next, inbox, size)
	p.openBytes += size
	return true
}

// batchFor returns an open batch that the next proposal fits into.
func (p *publisher) batchFor(st *streamView, size int) *batch {
	decided := p.next.identified || st.config.Tended()
	if p.next.conditional() {
		decided = true
		st.conditionMs.Store(p.nowMs)
	}
	b := p.open[st.topic.ID]
	if b != nil && b.st == st && (b.decided || !decided) && record.HeaderSize+b.size+size <= st.topic.Config.MaxMessageBytes {
		return b
	}
	if b != nil {
		p.send(b)
	}
	// Plain messages follow decided ones on their way, so that a mix of both does not wait at each change.
	decided = decided || p.nowMs-st.conditionMs.Load() < conditionsLast.Milliseconds() ||
		slices.ContainsFunc(p.flights, func(f flight) bool { return f.decided && f.st.topic.ID == st.topic.ID && !f.over() })
	b = newBatch(p, st, decided)
	if p.open == nil {
		p.open = map[record.TopicID]*batch{}
	}
	p.open[st.topic.ID] = b
	return b
}

// flush sends the open batches.
func (p *publisher) flush() {
	if p.openBytes == 0 {
		return
	}
	for _, b := range p.open {
		p.send(b)
	}
	clear(p.open)
	p.openBytes = 0
}

// send gives a batch to the port, when there is room and its turn has come.
func (p *publisher) send(b *batch) {
	p.flights = slices.DeleteFunc(p.flights, flight.over)
	inTurn := !b.decided || p.await(func(f flight) bool { return !f.decided && f.st.topic.ID == b.st.topic.ID })
	if !inTurn || !p.awaitLeader(b.st) || !p.take(b.charge()) {
		b.turnAway()
		return
	}
	p.flights = append(p.flights, b.flight)
	b.start()
}

func (p *publisher) take(n int64) bool {
	if _, ok := p.bytes.Take(p.client.Gone(), n); !ok {
		return false
	}
	_, ok := p.s.bytes.Take(p.client.Gone(), n)
	if !ok {
		p.bytes.Give(n)
	}
	return ok
}

// await waits for some of the batches under way. It reports false where the connection ends before.
func (p *publisher) await(wanted func(flight) bool) bool {
	for _, f := range p.flights {
		if f.over() || !wanted(f) {
			continue
		}
		select {
		case <-f.done:
		case <-p.client.Gone():
			return false
		}
	}
	return true
}

// awaitLeader reports whether the stream has a leader. A connection that has waited in vain does not wait again for a minute, or
// until that stream has one: it has other streams too.
func (p *publisher) awaitLeader(st *streamView) bool {
	who, ref := p.client.Who(), broker.TopicRef{ID: st.topic.ID}
	if elected(p.s.unguarded.Leader(who, ref, 0)) {
		if p.awaited == st.topic.ID {
			p.leaderless = time.Time{}
		}
		return true
	}
	if now := p.s.now(); now.Sub(p.leaderless) > time.Minute {
		p.leaderless, p.awaited = now, st.topic.ID
	}
	poll := time.NewTicker(leaderPoll)
	defer poll.Stop()
	for p.s.now().Sub(p.leaderless) < leaderWait {
		select {
		case <-poll.C:
		case <-p.client.Gone():
			return false
		}
		if _, err := p.s.unguarded.Topic(who, ref); err != nil || elected(p.s.unguarded.Leader(who, ref, 0)) {
			p.leaderless = time.Time{}
			return err == nil
		}
	}
	return false
}

// underWay sends the open batches, and returns all that are not over.
func (p *publisher) underWay() []flight {
	p.flush()
	p.flights = slices.DeleteFunc(p.flights, flight.over)
	return slices.Clone(p.flights)
}

// awaitSilent waits until a stream has what was published to it without a reply: the client has no other way to know.
func (p *publisher) awaitSilent(name []byte) {
	for _, b := range p.open {
		if b.silent && b.st.name == string(name) {
			p.flush()
			break
		}
	}
	p.await(func(f flight) bool { return f.silent && f.st.name == string(name) })
}

// rest is flush at the end of a read. An idle connection must not hold on to the buffer that its last message lay in.
func (p *publisher) rest() {
	p.flush()
	r := &p.next.Record
	r.Key, r.Value, r.Headers = nil, nil, r.Headers[:cap(r.Headers)]
	if len(r.Headers) > mostKeptHeaders {
		r.Headers = nil
	}
	for i := range r.Headers {
		r.Headers[i].Value = nil
	}
}

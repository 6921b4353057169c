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

// Limits on the bytes of publishes in flight. A batch counts as at least minBatchBytes, which bounds the number of batches: a
// reader that has to wait finds more data in its socket, and builds larger ones.
const (
	maxBytesInFlight = 128 << 20
	maxSessionBytes  = 16 << 20
	maxOpenBytes     = 1 << 20 // per connection, buffered and not yet sent
	minBatchBytes    = 32 << 10
)

// conditionWindow is how long after a conditional publish all publishes of a stream go through its index. A condition is evaluated
// again whenever another append intervenes, so concurrent direct appends could starve it.
const conditionWindow = time.Minute

// While a stream has no leader, a connection holds its publishes for up to leaderWait, which is longer than an election takes.
const (
	leaderWait = 3 * time.Second
	leaderPoll = 10 * time.Millisecond
)

// maxKeptHeaders is how many header names a connection keeps for reuse from one read to the next.
const maxKeptHeaders = 64

// publisher collects the publishes of a connection into batches, and tracks those in flight. The reader goroutine owns it.
//
// A batch takes one of two paths: directly to the log, or through the stream's index, which checks it first. Each path preserves
// order. Invariant: all batches of a stream that are in flight take the same path.
type publisher struct {
	s      *Service
	client router.Client
	bytes  *budget.Bytes

	account *budget.Account // holds the same bytes in the node's memory

	writes    writes
	next      proposal
	open      map[record.TopicID]*batch
	openBytes int
	nowMs     int64 // when the first buffered message arrived
	flights   []flight
	begun     map[batchKey]*openBatch // the client's atomic and fast batches
	refused   batchKey                // the last one that was beyond a limit

	leaderless time.Time      // start of the last unsuccessful wait for a leader
	awaited    record.TopicID // the topic of that wait
}

// flight is a batch that is in flight.
type flight struct {
	st      *streamView
	decided bool
	silent  bool          // some of its messages have no reply subject
	done    chan struct{} // closed when it is committed or rejected
}

func (f flight) over() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// publish accepts a message if a stream stores its subject.
func (p *publisher) publish(m *nats.Message) bool {
	c := p.s.current()
	st := c.subjects().find(m.Subject)
	if st == nil || p.s.guarded && (router.IsInbox(m.Subject) || router.IsSealed(m.Subject)) {
		return false
	}
	var refusal *apiError
	if p.s.guarded {
		right := p.permissionFor(st, c.version)
		refusal = right.denied
		if refusal != nil && !right.visible {
			return false // for this user there is no such stream
		}
	}
	received := *m
	inbox := m.Reply
	if st.client.NoAck {
		inbox = nil
	} else if p.s.guarded {
		m.Reply = nil
	}
	if refusal == nil {
		refusal = p.accept(st, &received, inbox)
	}
	if refusal != nil && len(inbox) > 0 {
		p.respond(inbox, appendError(nil, st, refusal))
	} else if refusal != nil {
		p.s.unstored(LossRefused)
	}
	return true
}

// accept takes a message for a stream that the client may write, or returns why the stream rejects it.
func (p *publisher) accept(st *streamView, m *nats.Message, inbox []byte) *apiError {
	if err := p.next.read(st, m); err != nil {
		return err
	}
	switch id, fast := p.next.header(headerBatchID), isFast(m); {
	case fast && len(id) > 0:
		return errBadRequest.withText("a message cannot belong to both a fast and an atomic batch")
	case fast:
		return p.addFast(st, m.Reply, inbox)
	case len(id) > 0:
		return p.stage(st, id, inbox)
	}
	if err := p.next.applyHeaders(st); err != nil {
		return err
	}
	size := record.RecordSize(&p.next.Record) + len(inbox)
	p.batchForNext(st, size, nil).add(&p.next, inbox, size)
	return nil
}

// respond sends one response, if there is a reply subject. Any goroutine may call it.
func (p *publisher) respond(inbox, payload []byte) {
	if len(inbox) > 0 {
		p.client.Send([]router.Outgoing{{To: inbox, Message: nats.Message{Payload: payload}}})
	}
}

// batchForNext gives the next proposal its time, and returns the batch to add it to. fast is its fast batch, or nil.
func (p *publisher) batchForNext(st *streamView, size int, fast *fastBatch) *batch {
	if p.openBytes+size > maxOpenBytes {
		p.flush()
	}
	if p.openBytes == 0 {
		p.nowMs = p.s.wall().UnixMilli()
	}
	p.next.Record.TimestampMs = p.nowMs
	p.openBytes += size
	return p.batchFor(st, size, fast)
}

// batchFor returns an open batch that the next proposal fits into.
func (p *publisher) batchFor(st *streamView, size int, fast *fastBatch) *batch {
	// The log rejects a batch as a whole, so one message without a schema id would take its neighbours with it.
	decided := p.next.identified || st.config.Tended() || st.topic.Config.Validation != nil
	if p.next.conditional() {
		decided = true
		st.conditionMs.Store(p.nowMs)
	}
	b := p.open[st.topic.ID]
	alike := b != nil && b.st == st && b.fast.fastBatch == fast && (b.decided || !decided)
	if alike && record.HeaderSize+b.size+size <= st.topic.Config.MaxMessageBytes {
		return b
	}
	if b != nil {
		p.send(b)
	}
	// Plain messages follow indexed ones on their path, so that a mix of both does not wait at each switch.
	decided = decided || p.nowMs-st.conditionMs.Load() < conditionWindow.Milliseconds() ||
		slices.ContainsFunc(p.flights, func(f flight) bool { return f.decided && f.st.topic.ID == st.topic.ID && !f.over() })
	b = newBatch(p, st, decided)
	b.fast.fastBatch = fast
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

// send passes a batch to the broker, once the budgets have room and ordering allows it.
func (p *publisher) send(b *batch) {
	fast := b.fast.fastBatch
	if fast != nil && (!p.awaitPart(fast) || fast.ended) {
		b.recycle() // the client has been told where its batch ended, or is gone
		return
	}
	p.flights = slices.DeleteFunc(p.flights, flight.over)
	inTurn := !b.decided || p.await(func(f flight) bool { return !f.decided && f.st.topic.ID == b.st.topic.ID })
	if !inTurn || !p.awaitLeader(b.st) || !p.take(b.charge()) {
		b.rejectUnstarted()
		return
	}
	p.flights = append(p.flights, b.flight)
	if fast != nil {
		fast.inFlight = b.done
	}
	b.start()
}

func (p *publisher) take(n int64) bool {
	if _, ok := p.bytes.Take(p.client.Gone(), n); !ok {
		return false
	}
	if !p.takePublish(n) {
		p.bytes.Give(n)
		return false
	}
	_, ok := p.s.bytes.Take(p.client.Gone(), n)
	if !ok {
		p.account.Give(n)
		p.bytes.Give(n)
	}
	return ok
}

// await waits for the selected batches in flight. It returns false if the connection ends first.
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

// awaitLeader waits for the stream to have a leader, and reports whether it has. After an unsuccessful wait, a connection does
// not wait again for a minute, or until that stream has a leader, because it may publish to other streams too.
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

// pendingBatches sends the open batches, and returns all batches in flight.
func (p *publisher) pendingBatches() []flight {
	p.flush()
	p.flights = slices.DeleteFunc(p.flights, flight.over)
	return slices.Clone(p.flights)
}

// awaitSilent waits until a stream has stored the messages published to it without a reply subject, since the client has no other
// way to know.
func (p *publisher) awaitSilent(name []byte) {
	for _, b := range p.open {
		if b.silent && b.st.name == string(name) {
			p.flush()
			break
		}
	}
	p.await(func(f flight) bool { return f.silent && f.st.name == string(name) })
}

// rest flushes at the end of a read. It also drops references, so that an idle connection does not retain its last read buffer.
func (p *publisher) rest() {
	p.flush()
	r := &p.next.Record
	r.Key, r.Value, r.Headers = nil, nil, r.Headers[:cap(r.Headers)]
	if len(r.Headers) > maxKeptHeaders {
		r.Headers = nil
	}
	for i := range r.Headers {
		r.Headers[i].Value = nil
	}
}

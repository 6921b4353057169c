package jetstream

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// The timeouts of a pump.
const (
	// pumpLinger is how long an idle pump caches the settings for the next pull.
	pumpLinger = 2 * time.Second
	// expiryGrace is how long an expired pull waits for the records that are in flight to it.
	expiryGrace = 250 * time.Millisecond
	// leaderTimeout is how long pulls wait for a leader. Then they end with a status, so that their clients know.
	leaderTimeout = 5 * time.Second
	// closeTimeout is how long a closing node waits to release undelivered records.
	closeTimeout = time.Second

	firstRetry, lastRetry = 20 * time.Millisecond, 2 * time.Second
)

// pump is the dispatcher for the clients that wait for one consumer on this node. It is one goroutine with at most one broker
// call in flight, so that records are delivered in order. It sleeps until an event or a deadline, and ends when no client waits.
type pump struct {
	cs      *consumers
	key     consumerKey
	id      uint64 // stream.Claims.Gateway
	wake    chan struct{}
	answers chan func()  // the continuation of the call in flight
	mail    pumpMail     // guarded by cs.mu
	waiting atomic.Int64 // pulls
	taking  atomic.Bool  // a Take is in flight
	flow    flowControl

	// The pump's goroutine owns the remaining fields.
	consumer *consumer // the newest settings that were read; nil before the first
	current  bool      // no newer settings are known
	seen     bool      // the consumer has responded since the clients began to wait
	position queue.Position
	pending  int64
	resume   resumption

	readers readers

	fresh       []*pull // pulls that wait for the settings
	pulls       []*pull // in round-robin order; includes push
	push        *pull
	pushed      *pushed // what the node knows of the deliver subject
	listened    bool    // a client of this node subscribes to it
	checkExists bool    // check that the consumer exists, although no client waits

	flight          *pumpCall
	begun, answered uint64 // numbers of the latest call, and of the latest completed Take
	pace            pace
	memory          pumpMemory
	full            bool // records wait, but for acknowledgements
	deferred        bool // records wait, but for a pull with a better priority, which may be gone
	tight           bool // the next record may not fit into the smallest max_bytes

	failingSince, retry time.Time // since when calls fail, and when to retry
	used                time.Time // when the consumer last saw a waiting client
	idle                time.Time // since when no client waits
	now, alarm          time.Time // time of this round, and of the next if no event comes
	out                 []router.Outgoing
}

// pumpMail is the input that other goroutines leave for a pump.
type pumpMail struct {
	pulls       []*pull
	outdated    bool // the consumer was created, changed or deleted
	look        bool // subscribers of the deliver subject may have come or gone
	checkExists bool
	created     *createdConsumer
}

func newPump(cs *consumers, key consumerKey) *pump {
	p := &pump{cs: cs, key: key, id: rand.Uint64() | 1, wake: make(chan struct{}, 1), answers: make(chan func(), 1)}
	if cs.s.guarded {
		p.readers.pushTo = &router.Scope{Has: p.mayBePushed, Named: true}
	}
	return p
}

// signal makes the pump run a round. It does not block.
func (p *pump) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// count updates the counters of waiting pulls.
func (p *pump) count(w *pull, n int64) {
	if w.session != nil {
		weight := n * w.weight()
		w.session.pulls.Add(weight)
		p.cs.pulls.Add(weight)
		p.waiting.Add(n)
	}
}

func (p *pump) run() {
	timer := time.NewTimer(pumpLinger)
	defer timer.Stop()
	defer p.releaseMemory()
	for p.round() {
		timer.Stop()
		if !p.alarm.IsZero() {
			timer.Reset(p.alarm.Sub(p.now))
		}
		select {
		case <-p.wake:
		case <-timer.C:
		case then := <-p.answers:
			p.complete(then)
		case <-p.cs.s.closing:
			p.shutDown(timer)
			return
		}
	}
}

// round does everything that is due, and reports whether the pump keeps running.
func (p *pump) round() bool {
	p.now, p.alarm = p.cs.s.now(), time.Time{}
	p.readMail()
	if p.current {
		p.admit()
	}
	p.tend()
	p.reviseClaims()
	if p.flight == nil {
		p.ask()
	}
	p.send()
	return !p.retire()
}

// due reports whether time t has come. If not, it sets the pump's timer for t.
func (p *pump) due(t time.Time) bool {
	if !t.After(p.now) {
		return true
	}
	if p.alarm.IsZero() || t.Before(p.alarm) {
		p.alarm = t
	}
	return false
}

func (p *pump) readMail() {
	p.cs.mu.Lock()
	mail := p.mail
	p.mail, p.pushed = pumpMail{}, p.cs.pushes[p.key]
	p.cs.mu.Unlock()
	for _, w := range mail.pulls {
		w.since = p.begun
	}
	p.fresh = append(p.fresh, mail.pulls...)
	if mail.checkExists {
		p.checkExists = true
		p.flight.cancelWait()
	}
	if mail.outdated {
		p.current, p.retry = false, time.Time{}
		p.flight.outdate()
		p.resume.outdated = true
	}
	if c := mail.created; c != nil && p.consumer == nil {
		p.track(consumerOf(c.st, &c.queue), &c.queue, c.epoch)
	}
	if p.cs.s.guarded {
		p.review()
		p.checkExists = p.checkExists || mail.outdated && p.pushed != nil // the new settings may be for other subscribers
		_, p.listened = p.subscriber()
	} else if mail.look || mail.outdated || p.pushed == nil {
		p.listened = p.pushed != nil && p.cs.subscribed(p.pushed)
	}
	p.tendPush()
}

// admit adds the new pulls to the waiting ones, or rejects them.
func (p *pump) admit() {
	for _, w := range p.fresh {
		if p.rejectUnauthorized(w) {
			continue
		}
		if s, refused := w.rejection(p.consumer, len(p.pulls)); refused {
			p.end(w, s)
			continue
		}
		w.doubted.Store(true)
		w.stopWatch = p.cs.s.sender.Watch(w.inbox, func() {
			w.doubted.Store(true)
			p.signal()
		})
		p.applyBackpressure(w)
		p.pulls = append(p.pulls, w)
		if w.endsWhenEmpty() {
			p.flight.cancelWait()
		}
	}
	clear(p.fresh)
	p.fresh = p.fresh[:0]
}

// tend ends the expired and abandoned pulls, and sends the heartbeats that are due.
func (p *pump) tend() {
	for _, pulls := range [...][]*pull{p.pulls, p.fresh} {
		for _, w := range pulls {
			if p.abandoned(w) || p.expired(w) {
				continue
			}
			if w.heartbeat > 0 && p.due(w.beat) {
				p.sendHeartbeat(w)
				w.beat = p.now.Add(w.heartbeat)
				p.due(w.beat)
			}
		}
	}
	p.sweep()
}

// abandoned drops a pull whose inbox has no subscriber, and reports whether the pull has ended.
func (p *pump) abandoned(w *pull) bool {
	if !w.ended && w.doubted.Load() {
		w.doubted.Store(false)
		var listens bool
		if w.among != nil {
			_, listens = p.cs.s.sender.Listener(w.inbox, "", w.among)
		} else {
			listens, _ = p.cs.s.sender.Listening(w.inbox)
		}
		if !listens {
			p.end(w, silence)
		}
	}
	return w.ended
}

// expired ends a pull whose time is up, but only after it has had one attempt and that Take has returned. Otherwise the Take's
// records would have to be released.
func (p *pump) expired(w *pull) bool {
	if w.expires.IsZero() || !p.due(w.expires) {
		return false
	}
	p.flight.cancelWait()
	if p.answered > w.since && p.flight == nil || p.due(w.expires.Add(expiryGrace)) {
		p.end(w, requestTimeout)
	}
	return w.ended
}

// end ends a pull with a final status. The pull stays in its list until the next sweep.
func (p *pump) end(w *pull, s pullStatus) {
	if w.ended {
		return
	}
	w.ended = true
	p.count(w, -1)
	if w.stopWatch != nil {
		w.stopWatch()
	}
	if admitted := w.stopWatch != nil; admitted || w == p.push {
		p.flight.cancelWait() // the Take in flight now requests too much
	}
	switch {
	case w == p.push:
		p.push = nil // subscribers would mistake a status for a message
	case s.pending:
		p.say(w, s.header(numberHeader("Nats-Pending-Messages", w.left), numberHeader("Nats-Pending-Bytes", w.bytesLeft)))
	case s != silence:
		p.say(w, s.header())
	}
}

// endAll ends the admitted pulls, and the new ones that arrived before the latest call.
func (p *pump) endAll(admitted, fresh pullStatus) {
	for _, w := range p.pulls {
		p.end(w, admitted)
	}
	for _, w := range p.fresh {
		if w.since < p.begun {
			p.end(w, fresh)
		}
	}
	p.sweep()
}

func (p *pump) sweep() {
	ended := func(w *pull) bool { return w.ended }
	p.pulls, p.fresh = slices.DeleteFunc(p.pulls, ended), slices.DeleteFunc(p.fresh, ended)
}

func (p *pump) say(w *pull, header []byte) {
	p.out = append(p.out, w.outgoing(nats.Message{Header: header}))
}

func (p *pump) send() {
	if len(p.out) > 0 {
		p.cs.s.sender.Send(p.out)
		p.out = nil
	}
}

// applyBackpressure skips a pull while its client has much pending output (backpressure).
func (p *pump) applyBackpressure(w *pull) {
	w.crowded.Store(true) // set first, since room may be called at once
	room := func() {
		w.crowded.Store(false)
		p.signal()
	}
	if !p.isCrowded(w, room) {
		w.crowded.Store(false)
	}
}

// isCrowded is Sender.Crowded for the client of a pull. Without authentication anybody may subscribe to its inbox with a wildcard, and
// must not hold it up by not reading.
func (p *pump) isCrowded(w *pull, room func()) bool {
	sender := p.cs.s.sender
	if w.among != nil {
		return sender.CrowdedAmong(w.inbox, w.among, room)
	}
	if !sender.Crowded(w.inbox, func() {}) {
		return false
	}
	own := &router.Scope{Named: true}
	if c := w.session; c != nil {
		own = &router.Scope{Has: func(who *caller.Who) bool { return who.Remote == c.who.Remote }}
	}
	if _, subscribes := sender.Listener(w.inbox, "", own); subscribes {
		return sender.CrowdedAmong(w.inbox, own, room)
	}
	return sender.Crowded(w.inbox, room)
}

// failed handles the error of a call.
func (p *pump) failed(err error) {
	if p.mayResume(err) {
		p.resume.due = true
		return
	}
	if p.isGone(err) {
		p.gone()
		return
	}
	if p.failingSince.IsZero() {
		p.failingSince = p.now
	}
	lasted := p.now.Sub(p.failingSince)
	p.retry = p.now.Add(min(max(lasted/4, firstRetry), lastRetry))
	code := fault.CodeOf(err)
	passing := code.Retryable() && code != fault.CorruptRecord || code.Family() == fault.FamilyPlace || errors.Is(err, errStreamNotFound)
	if !passing && lasted == 0 {
		p.cs.s.log.Warn("consumer cannot deliver", "stream", p.key.stream, "consumer", p.key.name, "err", err)
	}
	p.checkExists = false
	switch {
	case p.push != nil: // no subscriber would send another request
	case !passing:
		s := pullStatus{code: 500, text: err.Error()}
		p.endAll(s, s)
	case lasted >= leaderTimeout:
		p.endAll(leadershipChange, leadershipChange)
	}
}

// isGone reports whether an error means that the consumer does not exist. For its stream, only this node's own metadata can
// confirm that, and only after it has had time to catch up with the node that announced the consumer.
func (p *pump) isGone(err error) bool {
	if errors.Is(err, fault.UnknownQueue) {
		return true
	}
	st, missing := p.cs.s.lookup(p.key.stream)
	if p.consumer != nil {
		return missing != nil || st.topic.ID != p.consumer.st.topic.ID
	}
	return missing != nil && (p.pushed == nil || p.now.Sub(p.pushed.learnt) > brokerTimeout)
}

// gone tells the waiting clients that the consumer does not exist. Clients that never reached it get "no responders", as in
// JetStream.
func (p *pump) gone() {
	s := statusNoResponders
	if p.seen {
		s = consumerDeleted
	}
	p.endAll(s, statusNoResponders)
	p.consumer, p.current, p.seen, p.checkExists = nil, false, false, false
	p.pace, p.resume, p.failingSince = pace{}, resumption{}, time.Time{}
	if p.pushed != nil && p.cs.forget(p.key, p.pushed) {
		p.cs.announce(consumerNote{Stream: p.key.stream, Consumer: p.key.name})
	}
}

// retire ends the pump if it has had nothing to do for a while.
func (p *pump) retire() bool {
	if p.flight != nil || len(p.pulls)+len(p.fresh) > 0 || p.listened || p.checkExists {
		p.idle = time.Time{}
		return false
	}
	if p.idle.IsZero() {
		p.idle, p.seen, p.failingSince = p.now, false, time.Time{}
	}
	p.cs.mu.Lock()
	defer p.cs.mu.Unlock()
	if !p.due(p.idle.Add(p.linger())) || p.pace.replay && !p.due(p.pace.until) {
		return false
	}
	if m := &p.mail; len(m.pulls) > 0 || m.outdated || m.look || m.checkExists || m.created != nil {
		return false
	}
	delete(p.cs.pumps, p.key)
	if e := p.cs.pushes[p.key]; e != nil {
		e.scheduleCheck()
	}
	return true
}

// shutDown tells the waiting clients to use another node, and releases the records in flight to them.
func (p *pump) shutDown(timer *time.Timer) {
	p.cs.mu.Lock()
	delete(p.cs.pumps, p.key)
	p.pulls = slices.Concat(p.pulls, p.fresh, p.mail.pulls)
	p.fresh = nil
	p.cs.mu.Unlock()
	p.endAll(serverShutdown, serverShutdown)
	p.send()
	p.flight.cancelWait()
	timer.Reset(closeTimeout)
	for p.flight != nil {
		select {
		case then := <-p.answers:
			p.complete(then)
		case <-timer.C:
			return
		}
	}
}

// who returns the identity for the pump's calls: that of the client that has waited longest. It is not used for authorization.
func (p *pump) who() caller.Who {
	for _, pulls := range [...][]*pull{p.pulls, p.fresh} {
		if len(pulls) > 0 && pulls[0].session != nil {
			return pulls[0].session.who
		}
	}
	return caller.Local("nats")
}

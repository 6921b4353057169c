package jetstream

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// The times of a pump.
const (
	// pumpLinger is how long it keeps the settings for the next pull.
	pumpLinger = 2 * time.Second
	// expiryGrace is how long a pull that has expired waits for the records that are on their way to it.
	expiryGrace = 250 * time.Millisecond
	// leaderPatience is how long pulls wait for a leader. Then they are sent back, so that their clients know.
	leaderPatience = 5 * time.Second
	// closePatience is how long a member that closes waits to give back what nobody has got.
	closePatience = time.Second

	firstRetry, lastRetry = 20 * time.Millisecond, 2 * time.Second
)

// pump serves those who wait at one consumer on this member. It is one goroutine, which has one call of the port in flight,
// so that records leave in their order. It sleeps until something happens or is due, and ends when nobody waits.
type pump struct {
	cs      *consumers
	key     consumerKey
	wake    chan struct{}
	answers chan func()  // what to do with the answer of the call in flight
	mail    pumpMail     // guarded by cs.mu
	waiting atomic.Int64 // pulls
	taking  atomic.Bool  // a Take is in flight
	flow    flowControl

	// The rest is the goroutine's.
	consumer *consumer // the newest settings that were read; nil before the first
	current  bool      // nothing has told of newer ones
	seen     bool      // the consumer has answered since those who wait began to
	position queue.Position
	pending  int64

	readers readers

	fresh    []*pull // they wait for the settings
	pulls    []*pull // in their turn; push is among them
	push     *pull
	pushed   *pushed // what the member knows of the deliver subject
	listened bool    // a client of this member subscribes to it
	inquire  bool    // ask whether the consumer is there, though nobody waits

	flight          *pumpCall
	begun, answered uint64 // numbers of the newest call, and of the newest Take that was answered
	pace            pace
	full            bool // as many records are out as the consumer allows
	tight           bool // the next record may not fit into the smallest max_bytes

	trouble, retry time.Time // since when calls fail, and when the next is made
	used           time.Time // when the consumer last saw that somebody waits
	idle           time.Time // since when nobody waits
	now, alarm     time.Time // of this round, and of the next if nothing happens
	out            []router.Outgoing
}

// pumpMail is what others leave for a pump.
type pumpMail struct {
	pulls    []*pull
	outdated bool // the consumer was made, changed or deleted
	look     bool // subscribers of the deliver subject may have come or gone
	inquire  bool
}

func newPump(cs *consumers, key consumerKey) *pump {
	p := &pump{cs: cs, key: key, wake: make(chan struct{}, 1), answers: make(chan func(), 1)}
	if cs.s.guarded {
		p.readers.pushTo = &router.Circle{Has: p.mayBePushed, Named: true}
	}
	return p
}

// rouse has the pump make a round. It does not block.
func (p *pump) rouse() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// count notes that a pull has come or gone.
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
	for p.round() {
		if timer.Stop(); !p.alarm.IsZero() {
			timer.Reset(p.alarm.Sub(p.now))
		}
		select {
		case <-p.wake:
		case <-timer.C:
		case then := <-p.answers:
			p.land(then)
		case <-p.cs.s.closing:
			p.shutDown(timer)
			return
		}
	}
}

// round does all that is due, and reports whether the pump goes on.
func (p *pump) round() bool {
	p.now, p.alarm = p.cs.s.now(), time.Time{}
	p.readMail()
	if p.current {
		p.admit()
	}
	p.tend()
	if p.flight == nil {
		p.ask()
	}
	p.send()
	return !p.retire()
}

// due reports whether a time has come. If not, the pump wakes then.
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
	if mail.inquire {
		p.inquire = true
		p.flight.hurry()
	}
	if mail.outdated {
		p.current, p.retry = false, time.Time{}
		p.flight.outdate()
	}
	if p.cs.s.guarded {
		p.review()
		p.inquire = p.inquire || mail.outdated && p.pushed != nil // the new settings may be for other subscribers
		_, p.listened = p.subscriber()
	} else if mail.look || mail.outdated || p.pushed == nil {
		p.listened = p.pushed != nil && p.cs.subscribed(p.pushed)
	}
	p.tendPush()
}

// admit lets the new pulls wait, or refuses them.
func (p *pump) admit() {
	for _, w := range p.fresh {
		if p.turnDown(w) {
			continue
		}
		if s, refused := w.objection(p.consumer, len(p.pulls)); refused {
			p.end(w, s)
			continue
		}
		w.doubted.Store(true)
		w.stopWatch = p.cs.s.sender.Watch(w.inbox, func() {
			w.doubted.Store(true)
			p.rouse()
		})
		p.mindCrowd(w)
		p.pulls = append(p.pulls, w)
		if w.impatient() {
			p.flight.hurry()
		}
	}
	clear(p.fresh)
	p.fresh = p.fresh[:0]
}

// tend ends the pulls that are over, and sends the heartbeats that are due.
func (p *pump) tend() {
	for _, pulls := range [...][]*pull{p.pulls, p.fresh} {
		for _, w := range pulls {
			if p.deserted(w) || p.expired(w) {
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

// deserted drops a pull whose inbox nobody listens to, and reports whether the pull is over.
func (p *pump) deserted(w *pull) bool {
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

// expired ends a pull whose time is over. It has had one try by then, and the Take that was made for it has come back:
// what that brings would else have to be given back.
func (p *pump) expired(w *pull) bool {
	if w.expires.IsZero() || !p.due(w.expires) {
		return false
	}
	p.flight.hurry()
	if p.answered > w.since && p.flight == nil || p.due(w.expires.Add(expiryGrace)) {
		p.end(w, requestTimeout)
	}
	return w.ended
}

// end says a last word to a pull. It stays in its list until the next sweep.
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
		p.flight.hurry() // it asks for too much now
	}
	switch {
	case w == p.push:
		p.push = nil // subscribers would take a status for a message
	case s.pending:
		p.say(w, s.header(numberHeader("Nats-Pending-Messages", w.left), numberHeader("Nats-Pending-Bytes", w.bytesLeft)))
	case s != silence:
		p.say(w, s.header())
	}
}

// endAll ends the pulls, and those new ones that were there before the newest call.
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

// mindCrowd leaves a pull out while its client has much to read.
func (p *pump) mindCrowd(w *pull) {
	w.crowded.Store(true) // first, since room may come at once
	room := func() {
		w.crowded.Store(false)
		p.rouse()
	}
	var crowded bool
	if w.among != nil {
		crowded = p.cs.s.sender.CrowdedAmong(w.inbox, w.among, room)
	} else {
		crowded = p.cs.s.sender.Crowded(w.inbox, room)
	}
	if !crowded {
		w.crowded.Store(false)
	}
}

// failed deals with the error of a call.
func (p *pump) failed(err error) {
	if p.vanished(err) {
		p.gone()
		return
	}
	if p.trouble.IsZero() {
		p.trouble = p.now
	}
	lasted := p.now.Sub(p.trouble)
	p.retry = p.now.Add(min(max(lasted/4, firstRetry), lastRetry))
	code := fault.CodeOf(err)
	passing := code.Retryable() || code.Family() == fault.FamilyPlace || errors.Is(err, errStreamNotFound)
	if !passing && lasted == 0 {
		p.cs.s.log.Warn("consumer cannot deliver", "stream", p.key.stream, "consumer", p.key.name, "err", err)
	}
	p.inquire = false
	switch {
	case p.push != nil: // nobody would ask again
	case !passing:
		s := pullStatus{code: 500, text: err.Error()}
		p.endAll(s, s)
	case lasted >= leaderPatience:
		p.endAll(leadershipChange, leadershipChange)
	}
}

// vanished reports whether an error says that the consumer is not there. Only this member's own metadata can say so of its
// stream, and only when that has had time to catch up with the member that told of the consumer.
func (p *pump) vanished(err error) bool {
	if errors.Is(err, fault.UnknownQueue) {
		return true
	}
	st, missing := p.cs.s.lookup(p.key.stream)
	if p.consumer != nil {
		return missing != nil || st.topic.ID != p.consumer.st.topic.ID
	}
	return missing != nil && (p.pushed == nil || p.now.Sub(p.pushed.learnt) > patience)
}

// gone tells those who wait that the consumer is not there. Who has never reached it hears what JetStream says of a subject
// that nobody serves.
func (p *pump) gone() {
	s := nobodyThere
	if p.seen {
		s = consumerDeleted
	}
	p.endAll(s, nobodyThere)
	p.consumer, p.current, p.seen, p.inquire = nil, false, false, false
	p.pace, p.trouble = pace{}, time.Time{}
	if p.pushed != nil && p.cs.forget(p.key, p.pushed) {
		p.cs.announce(consumerNote{Stream: p.key.stream, Consumer: p.key.name})
	}
}

// retire ends the pump if it has had nothing to do for a while.
func (p *pump) retire() bool {
	if p.flight != nil || len(p.pulls)+len(p.fresh) > 0 || p.listened || p.inquire {
		p.idle = time.Time{}
		return false
	}
	if p.idle.IsZero() {
		p.idle, p.seen, p.trouble = p.now, false, time.Time{}
	}
	if p.current && !p.due(p.idle.Add(pumpLinger)) || p.pace.replay && !p.due(p.pace.until) {
		return false
	}
	p.cs.mu.Lock()
	defer p.cs.mu.Unlock()
	if m := &p.mail; len(m.pulls) > 0 || m.outdated || m.look || m.inquire {
		return false
	}
	delete(p.cs.pumps, p.key)
	if e := p.cs.pushes[p.key]; e != nil {
		e.inquireLater()
	}
	return true
}

// shutDown tells those who wait to ask elsewhere, and gives back what was on its way to them.
func (p *pump) shutDown(timer *time.Timer) {
	p.cs.mu.Lock()
	delete(p.cs.pumps, p.key)
	p.pulls = slices.Concat(p.pulls, p.fresh, p.mail.pulls)
	p.fresh = nil
	p.cs.mu.Unlock()
	p.endAll(serverShutdown, serverShutdown)
	p.send()
	timer.Reset(closePatience)
	for p.flight != nil {
		select {
		case then := <-p.answers:
			p.land(then)
		case <-timer.C:
			return
		}
	}
}

// who is in whose name the pump asks: the client that has waited longest. No guard looks at it.
func (p *pump) who() caller.Who {
	for _, pulls := range [...][]*pull{p.pulls, p.fresh} {
		if len(pulls) > 0 && pulls[0].session != nil {
			return pulls[0].session.who
		}
	}
	return caller.Local("nats")
}

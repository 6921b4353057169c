package jetstream

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

// The most that one Take requests, and how long it waits.
const (
	takeRecords = 2048
	takeBytes   = 1 << 20
	takeWait    = 5 * time.Minute
)

// deferredWait is how often a no_wait pull checks whether records still wait for a better priority.
const deferredWait = 100 * time.Millisecond

// pumpCall is the broker call that a pump waits for. Its methods do nothing on nil.
type pumpCall struct {
	cancel   func() // ends the wait of a Take
	outdated bool   // the consumer has changed since the call began
	claims   bool   // it is a Take with claims
}

func (f *pumpCall) cancelWait() {
	if f != nil && f.cancel != nil {
		f.cancel()
		f.cancel = nil
	}
}

func (f *pumpCall) outdate() {
	if f != nil {
		f.outdated = true
		f.cancelWait()
	}
}

// begin records that a call is in flight, and returns its callback. then runs on the pump's goroutine.
func begin[A any](p *pump, then func(A, error)) func(A, error) {
	p.flight = &pumpCall{}
	p.begun++
	return func(a A, err error) { p.answers <- func() { then(a, err) } }
}

// complete completes the call in flight.
func (p *pump) complete(then func()) {
	p.now, p.flight = p.cs.s.now(), nil
	p.taking.Store(false)
	then()
}

// ask starts the next call, if one is needed.
func (p *pump) ask() {
	switch {
	case len(p.pulls)+len(p.fresh) == 0 && !p.listened && !p.checkExists, !p.due(p.retry):
	case p.resume.due && !p.resume.outdated:
		p.recreate()
	case !p.current || p.checkExists:
		p.describe(func() {})
	case len(p.pulls) > 0:
		if t, tightest := p.demand(); t.Records > 0 && p.memory.oversized && p.memory.reserved == nil {
			p.awaitMemory()
		} else if t.Records > 0 {
			p.take(t, tightest)
		} else if slices.ContainsFunc(p.pulls, p.renewsPin) {
			p.take(t, nil)
		} else if idle := p.consumer.queue.Idle; idle > 0 && p.due(p.used.Add(max(idle/3, minHeartbeat))) {
			p.take(t, nil) // takes no records: no client can receive any now, but the consumer is in use
		}
	}
	if p.flight == nil { // no client can receive the record for which memory was granted
		p.releaseMemory()
	}
}

// describe reads the settings of the consumer, and calls then regardless of the result.
func (p *pump) describe(then func()) {
	var f *pumpCall
	var epoch record.Epoch // read before the call: the response of a leader may arrive after the news of the next
	st, missing := p.cs.s.lookup(p.key.stream)
	done := begin(p, func(found stream.Queues, err error) {
		defer then()
		if err == nil && len(found.Queues) != 1 {
			err = fault.UnknownQueue
		}
		if f.outdated {
			return
		}
		if err != nil {
			p.failed(err)
			return
		}
		p.adopt(st, &found.Queues[0], epoch)
	})
	f = p.flight
	if missing != nil {
		done(stream.Queues{}, missing)
		return
	}
	epoch = p.cs.s.leaderEpoch(st)
	p.cs.s.unguarded.DescribeQueues(st.at(p.who(), p.now.Add(leaderTimeout)), stream.DescribeQueues{Name: p.key.name}, done)
}

// adopt applies the settings that were read.
func (p *pump) adopt(st *streamView, d *queue.Description, epoch record.Epoch) {
	c := consumerOf(st, d)
	if old := p.consumer; old == nil || !old.created.Equal(c.created) {
		for _, w := range p.pulls { // they waited for an earlier consumer of that name
			p.end(w, consumerDeleted)
		}
		p.sweep()
		p.track(c, d, epoch)
	}
	p.resume.followReset(d)
	p.resume.epoch, p.resume.outdated, p.resume.due = epoch, false, false
	p.consumer, p.current, p.seen, p.checkExists, p.failingSince = c, true, true, false, time.Time{}
	p.position, p.pending = d.Delivered, d.Pending
	p.readers.known = nil // authorize the waiting clients against the new settings
	p.cs.learn(c.note(), false)
}

// demand returns the Take for all pulls that can receive a record now, and the pull with the fewest bytes left. The Take's
// records fit however they are distributed.
func (p *pump) demand() (t stream.Take, tightest *pull) {
	t = stream.Take{Name: p.key.name, Push: p.push != nil, Holder: p.who().Remote}
	if t.Push {
		t.Holder = p.push.inbox
	}
	if !p.due(p.pace.until) {
		return t, nil
	}
	wait := takeWait
	for _, w := range p.pulls {
		if !p.ready(w) {
			continue
		}
		t.Records = min(t.Records+min(w.left, takeRecords), takeRecords)
		if w.bytesLeft > 0 && (tightest == nil || w.bytesLeft < tightest.bytesLeft) {
			tightest = w
		}
		if w.endsWhenEmpty() && p.deferred {
			wait = min(wait, deferredWait)
		} else if w.endsWhenEmpty() && !p.full {
			wait = 0
		} else if !w.expires.IsZero() {
			wait = max(min(wait, w.expires.Sub(p.now)), 0)
		}
	}
	if t.Records > 0 && p.seen { // otherwise a response must first confirm that the consumer still exists
		t.Wait = wait
	}
	t.Bytes = takeBytes
	p.pace.limit(&t, p.consumer)
	if tightest == nil || tightest.bytesLeft > broker.MaxAnswerBytes {
		return t, nil
	}
	// max_bytes includes the ack subject, whose numbers are not known yet. So room is left for longer numbers, until that margin
	// is too large; then records are taken one by one. With headers_only, the queue counts more bytes than are sent.
	const moreDigits = 8
	t.Extra = p.nextAckBytes() + p.consumer.pinBytes() + moreDigits
	if p.tight {
		t.Records, t.Extra, t.Wait = 1, t.Extra-moreDigits, 0
	}
	if p.consumer.PriorityPolicy != js.PriorityPolicyNone { // the records go to one pull, and each claim has its own limit
		return t, nil
	}
	t.Bytes, t.Strict = tightest.bytesLeft, !p.consumer.HeadersOnly
	return t, tightest
}

// ready reports whether a pull can get a record now.
func (p *pump) ready(w *pull) bool {
	return !w.ended && !w.crowded.Load() && !p.held(w) && (w != p.push || !p.flow.stalled())
}

// nextAckBytes estimates the length of the next record's ack subject.
func (p *pump) nextAckBytes() int {
	var room [128]byte
	return len(nats.AppendAck(room[:0], &nats.Ack{
		Stream: p.key.stream, Consumer: p.key.name, Deliveries: 1, StreamSequence: sequenceOf(p.position.Next),
		ConsumerSequence: p.resume.base + p.position.Sequence + 1, TimeNs: p.now.UnixNano(), Pending: uint64(max(p.pending-1, 0)),
	}))
}

func (p *pump) take(t stream.Take, tightest *pull) {
	var f *pumpCall
	c, number := p.consumer, p.begun+1
	epoch := p.resume.epoch
	if p.resume.possible {
		epoch = max(epoch, p.cs.s.leaderEpoch(c.st))
	}
	claimants := p.claim(&t, number)
	limited := p.fit(&t)
	if limited {
		tightest = nil
	}
	done := begin(p, func(taken broker.Taken, err error) {
		if a := taken.Award; a != nil && a.OverLimit && len(claimants) > 0 {
			tightest, limited = claimants[a.To], false
		}
		p.memory.note(&taken, limited)
		if err != nil {
			p.releaseMemory()
			if !f.outdated { // otherwise the settings are read next, which says more
				p.failed(err)
			}
			return
		}
		p.seen, p.failingSince, p.used, p.resume.epoch = true, time.Time{}, p.now, epoch
		finish := func() {
			p.deliver(c, &taken, p.award(claimants, &taken))
			p.releaseMemory()
			if t.Records > 0 {
				p.took(number, &taken, tightest)
			} else {
				p.sweep()
			}
		}
		// Binding a topic changes its subjects, and adding partitions changes its stream name.
		st, missing := p.cs.s.lookup(p.key.stream)
		changed := c.version != 0 && c.version != taken.Version || missing != nil || st.prefix != c.st.prefix
		c.version = taken.Version
		if changed {
			p.current = false
		}
		if changed && len(taken.Records) > 0 && !p.cs.s.closed() {
			p.describe(finish) // the new settings say how and where these are delivered
			return
		}
		finish()
	})
	f = p.flight
	f.claims = t.Claims != nil
	p.taking.Store(true)
	cancel := p.cs.s.unguarded.Take(c.st.at(p.who(), p.now.Add(t.Wait+leaderTimeout)), t, done)
	if t.Wait > 0 {
		f.cancel = cancel
	}
}

// took ends the pulls that the result of a Take completes.
func (p *pump) took(number uint64, taken *broker.Taken, tightest *pull) {
	empty, wasTight := len(taken.Records) == 0, p.tight
	p.answered, p.full, p.tight = number, empty && taken.Hold == queue.HeldMaxOut, false
	// A pull below its threshold or without the pin is simply not served. A Take without an Award predates the consumer's policy.
	ranks := taken.Award == nil || p.consumer != nil && p.consumer.PriorityPolicy == js.PriorityPolicyPrioritized
	p.deferred = empty && taken.Hold == queue.HeldPriority && ranks
	switch {
	case !empty:
		p.pace.delivered(p, taken)
	case p.memory.oversized:
		p.tight = wasTight
	case taken.TooLarge && tightest != nil && wasTight:
		p.end(tightest, exceedsMaxBytes)
	case taken.TooLarge:
		p.tight = true
	case !p.full && !p.deferred && !taken.Ready: // as in JetStream, even no_wait waits for acknowledgements
		for _, w := range p.pulls {
			if w.endsWhenEmpty() && w.since < number && p.ready(w) {
				p.end(w, noMessages)
			}
		}
	}
	p.sweep()
}

// pace throttles a consumer that replays at the original speed, or has a rate limit.
type pace struct {
	replay bool      // it has not reached the records that are newer than the consumer
	until  time.Time // nothing is taken before this time
}

// limit shrinks a Take to what the pace allows.
func (pc *pace) limit(t *stream.Take, c *consumer) {
	const takesPerSecond = 20
	if pc.replay {
		t.Records = min(t.Records, 1)
	}
	if c.RateLimit > 0 {
		t.Bytes = int(min(c.RateLimit/8/takesPerSecond+1, takeBytes))
	}
}

// spent throttles the consumer for the time that the bytes take at its rate limit.
func (pc *pace) spent(now time.Time, bytes int, bitsPerSecond uint64) {
	if bitsPerSecond > 0 {
		pc.until = now.Add(time.Duration(float64(bytes) * 8 / float64(bitsPerSecond) * float64(time.Second)))
	}
}

// delivered delays a replay by the gap between the last delivered record and the next. It looks the next record up rather than
// taking it, since taking it would start its ack wait.
func (pc *pace) delivered(p *pump, taken *broker.Taken) {
	last := len(taken.Records) - 1
	c, stored, d := p.consumer, timeOf(&taken.Records[last]), taken.Deliveries[last]
	if !pc.replay || c == nil || d.Count > 1 || p.cs.s.closed() {
		return
	}
	if d.Pending == 0 || stored.After(c.created) {
		pc.replay = false
		return
	}
	sent, q := p.now, stream.Find{By: stream.FindNext, Offset: d.Offset + 1, Filters: c.queue.Filters}
	p.cs.s.unguarded.FindRecords(c.st.at(p.who(), sent.Add(leaderTimeout)), q, begin(p, func(found broker.FoundRecords, err error) {
		if err != nil || len(found.Records) == 0 {
			return // the next one comes early
		}
		if next := timeOf(&found.Records[0]); next.After(c.created) {
			pc.replay = false
		} else if until := sent.Add(next.Sub(stored)); until.After(pc.until) {
			pc.until = until
		}
	}))
}

package watermark

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// cycle finds the watermark after an actor type. Actors pass a message's event time on to the messages that they send, so the mark of
// their inputs holds only when those are handled too, and the ones after them. A wave follows one mark through these generations:
// each time that all tasks have passed its end offsets, it takes the current ones, before which the next generation lies. It is
// complete when the mailboxes are empty, or after as many generations as any task has ever sent. Actors limit that number, so waves
// complete even if the mailboxes are never empty.
type cycle struct {
	waves  []wave // oldest first
	passed Mark   // of the newest complete wave
	ends   []record.Offset
}

type wave struct {
	mark        Mark
	ends        []record.Offset
	generations int // that are handled
}

// maxWaves bounds the waves of a cycle; see start.
const maxWaves = 128

// senders lists a mailbox, and all those whose actors reach it by sends.
func (f *flow) senders(mailbox *plan.Node) []*plan.Node {
	return closure(mailbox, func(n *plan.Node) []*plan.Node {
		return slices.DeleteFunc(f.writers(n), func(w *plan.Node) bool { return !w.Mailbox })
	})
}

// feeders returns the streams that feed a mailbox or its senders. Inputs that depend on the mailbox are left out, since they would wait
// for the time that they hold back.
func (p *planner) feeders(s *source) (all []writer) {
	f := s.flow
	for _, mailbox := range f.senders(s.node) {
		for _, sink := range f.sinks(mailbox.Topic) {
			inputs := slices.DeleteFunc(f.feeding(sink), func(n *plan.Node) bool { return n.Mailbox || slices.Contains(f.upstream(n), s.node) })
			all = append(all, p.writer(f.graph, sink, s, inputs))
		}
	}
	return all
}

// followSenders requests the offsets of the senders of each mailbox whose own are needed.
func (p *planner) followSenders() {
	for _, s := range slices.DeleteFunc(slices.Clone(p.sources), func(s *source) bool { return !s.node.Mailbox || s.group == nil }) {
		for _, n := range s.flow.senders(s.node) {
			sender := p.source(s.flow.graph, n)
			p.follow(sender)
			s.senders = append(s.senders, sender)
		}
	}
}

// mailboxes is what a round has found in all partitions of a cycle.
type mailboxes struct {
	next, ends []record.Offset
	partitions []Partition
	hops       int
	newestMs   int64 // of the records that the actors have emitted
	unknown    bool  // a partition has not responded
}

func mailboxesOf(r *Request, senders []*source) mailboxes {
	m := mailboxes{newestMs: None}
	for _, s := range senders {
		for p, end := range r.Ends[s.ends:][:s.partitions] {
			at := s.group.Partitions[s.first+p]
			next := at.Next // it may lie before the start: a mailbox is trimmed past the messages that wait for a blocked actor
			if next < 0 {
				next = end.Start
			}
			m.next, m.ends, m.partitions = append(m.next, next), append(m.ends, end.End), append(m.partitions, end.Partition)
			m.hops, m.newestMs, m.unknown = max(m.hops, at.Hops), max(m.newestMs, at.NewestMs), m.unknown || !end.Known
		}
	}
	return m
}

// behind returns the index of a partition whose task has not reached its offset in ends, or -1.
func (m *mailboxes) behind(ends []record.Offset) int {
	for i, next := range m.next {
		if next < min(ends[i], m.ends[i]) { // a recreated topic has a lower end
			return i
		}
	}
	return -1
}

// observe takes a round, and returns the progress of the actors of s as a whole.
func (c *cycle) observe(now time.Time, r *Request, s *source) reading {
	m, inputs := mailboxesOf(r, s.senders), s.mark
	if inputs.Idle { // only calls and timers advance time then
		inputs.TimeMs = max(inputs.TimeMs, m.newestMs)
	}
	if len(c.ends) != len(m.ends) {
		*c = cycle{passed: Mark{TimeMs: None}, ends: m.ends}
	}
	idle := false
	if !m.unknown {
		c.advance(&m)
		c.start(&m, inputs)
		// Actors that keep up and emit nothing are idle, even if they send to each other for ever.
		idle = inputs.Idle && c.passed.Idle && c.passed.TimeMs == inputs.TimeMs && m.behind(c.ends) < 0
		c.ends = m.ends
	}
	result := reading{Times: Times{PendingMs: Never}, timeMs: c.passed.TimeMs, asOf: c.passed.AsOf, idle: idle, heldBy: c.passed.HeldBy}
	if len(c.waves) > 0 && now.Sub(c.passed.At) > backlogAge {
		at := m.partitions[max(0, m.behind(c.waves[0].ends))]
		result.heldBy = plan.Hold{App: s.group.App, Topic: at.Topic, Partition: at.Number, Reason: plan.HoldOldest}
	}
	return result
}

// advance moves the waves whose generation is handled, and drops the complete ones.
func (c *cycle) advance(m *mailboxes) {
	complete := 0
	for i := range c.waves {
		if w := &c.waves[i]; m.behind(w.ends) < 0 {
			if w.ends, w.generations = m.ends, w.generations+1; w.generations > m.hops {
				c.passed, complete = w.mark, i+1
			}
		}
	}
	c.waves = slices.Delete(c.waves, 0, complete)
}

// start begins the wave of a mark. At maxWaves, every second one is dropped, which only makes time advance in larger steps.
func (c *cycle) start(m *mailboxes, mark Mark) {
	if m.behind(m.ends) < 0 {
		c.waves, c.passed = nil, mark
		return
	}
	if len(c.waves) == maxWaves {
		for i := range maxWaves / 2 {
			c.waves[i] = c.waves[2*i]
		}
		c.waves = c.waves[:maxWaves/2]
	}
	c.waves = append(c.waves, wave{mark: mark, ends: m.ends})
}

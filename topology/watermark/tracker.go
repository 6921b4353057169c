package watermark

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// DefaultIdle is how long a partition has to be silent to be idle, unless the graph says otherwise.
const DefaultIdle = 3 * time.Second

// backlogAge is how old an end offset must be before a reader that has not reached it counts as having a backlog. Alignment never
// waits for a reader that keeps up, however old its times are.
const backlogAge = time.Second

// IdleOf is how long a partition that a graph reads has to be silent to be idle.
func IdleOf(g *plan.Graph) time.Duration {
	return cmp.Or(g.IdleInputsAfter, min(cmp.Or(g.IdleAfter, DefaultIdle), DefaultIdle))
}

// Tracker computes the surveys of one application. It needs no state from an earlier process. It is not safe for concurrent use.
type Tracker struct {
	graph  *plan.Graph
	idle   time.Duration
	groups map[*plan.Node]int // of alignment
	flows  map[*plan.Graph]*flow

	round   uint64
	queues  map[sourceKey][]Queue
	cycles  map[sourceKey]cycle
	silence silence
	last    *Survey
}

// NewTracker returns a tracker. With an idle of 0 a partition is idle as soon as it is read to its end.
func NewTracker(g *plan.Graph, idle time.Duration) *Tracker {
	return &Tracker{graph: g, idle: idle, groups: newFlow(g).alignment(), silence: silence{idle: idle}}
}

// Survey is the result of one round. It is immutable.
type Survey struct {
	Round   uint64 // starts at 1
	Changed uint64 // the last round whose marks differed from those before it in more than their age
	AtOnce  bool   // a partition is idle as soon as it is read to its end
	// NextIdle is when another partition becomes idle if nothing is written; zero: none does.
	NextIdle time.Time

	marks   map[string][]Mark  // by topic and partition
	slowest map[string]Slowest // by topic
}

// Slowest is the partition of an alignment group that has a backlog and the lowest event time. TimeMs is Never where none has a backlog.
type Slowest struct {
	TimeMs int64
	Sub    int
	Hold   plan.Hold
}

// Mark returns the mark of a partition that the application reads, or false if it is unknown.
func (s *Survey) Mark(topic string, p record.Partition) (Mark, bool) {
	if marks := s.marks[topic]; int(p) < len(marks) && !marks[p].At.IsZero() {
		return marks[p], true
	}
	return Mark{}, false
}

// Slowest returns the partition that an aligned source must not run far ahead of.
func (s *Survey) Slowest(topic string) Slowest {
	if slowest, ok := s.slowest[topic]; ok {
		return slowest
	}
	return Slowest{TimeMs: Never}
}

// reading is a task's progress in one input.
type reading struct {
	Times
	timeMs  int64
	asOf    uint64
	idle    bool
	backlog bool
	self    plan.Hold
	heldBy  plan.Hold
}

// Observe takes what was read for the newest Plan.
func (t *Tracker) Observe(now time.Time, r *Request) *Survey {
	t.round++
	t.silence.observe(now, r)
	survey := &Survey{Round: t.round, AtOnce: t.idle == 0, NextIdle: t.silence.next(now), marks: map[string][]Mark{}}
	queues, cycles := map[sourceKey][]Queue{}, map[sourceKey]cycle{}
	for _, s := range r.sources {
		s.mark = t.common(now, s)
		marks := make([]Mark, s.partitions)
		for p, end := range r.Ends[s.ends:][:s.partitions] {
			if end.Known {
				marks[p] = s.mark
				marks[p].End = end.End
				marks[p].Idle = s.mark.Idle || !s.mark.Derived && t.silence.silent(now, end.Partition)
			}
		}
		if s.flow.graph == t.graph {
			survey.marks[s.node.Topic] = marks
		}
		if key := (sourceKey{s.flow.graph.App, s.node.Topic}); s.senders != nil {
			c := t.cycles[key]
			s.readers = []reading{c.observe(now, r, s)}
			cycles[key] = c
		} else if s.group != nil {
			queues[key] = t.queues[key]
			for p := range marks {
				if p == len(queues[key]) {
					queues[key] = append(queues[key], NewQueue())
				}
				s.readers = append(s.readers, s.read(now, &queues[key][p], marks[p], r.Ends[s.ends+p]))
			}
		}
	}
	t.queues, t.cycles, survey.slowest, survey.Changed = queues, cycles, t.slowest(r), t.round
	if t.last != nil && maps.EqualFunc(t.last.marks, survey.marks, sameMarks) {
		survey.Changed = t.last.Changed
	}
	t.last = survey
	return survey
}

func sameMarks(a, b []Mark) bool {
	return slices.EqualFunc(a, b, func(a, b Mark) bool {
		known := a.At.IsZero() == b.At.IsZero()
		a.At, a.AsOf = b.At, b.AsOf
		return known && a == b
	})
}

// common returns the part of the mark that all partitions of a source share, which comes from its writers.
func (t *Tracker) common(now time.Time, s *source) Mark {
	m := Mark{TimeMs: None, AsOf: t.round, At: now, Derived: len(s.writers) > 0 || s.foreign}
	if len(s.writers) == 0 {
		return m
	}
	all, inputs := minimum{activeMs: Never, pendingMs: Never, highestMs: None}, 0
	m.Capped, m.Ordered = s.node.Timing.Retimes, true
	for _, w := range s.writers {
		m.Capped, m.Ordered = m.Capped || w.retimes, m.Ordered && w.ordered
		for _, in := range w.inputs {
			m.Capped, m.Ordered = m.Capped || in.mark.Capped, m.Ordered && (!in.mark.Derived || in.mark.Ordered)
			for i := range in.readers {
				inputs++
				m.AsOf = min(m.AsOf, in.readers[i].asOf)
				all.add(&in.readers[i], w)
			}
		}
	}
	m.Ordered = m.Ordered && inputs == 1
	m.TimeMs, m.HeldBy, m.Idle = all.result()
	return m
}

// minimum combines the inputs of the writers of a topic.
type minimum struct {
	activeMs, pendingMs, highestMs int64
	active, pending                plan.Hold
}

func (m *minimum) add(in *reading, w writer) {
	ms := in.timeMs
	if w.retimes && ms != None {
		ms -= in.ShiftMs
	}
	m.highestMs = max(m.highestMs, ms)
	if !in.idle && ms < m.activeMs {
		m.activeMs, m.active = ms, in.heldBy
	}
	if w.defers && in.PendingMs < m.pendingMs {
		m.pendingMs, m.pending = in.PendingMs, in.self
		m.pending.Reason = plan.HoldPending
	}
}

func (m *minimum) result() (ms int64, heldBy plan.Hold, idle bool) {
	switch {
	case m.pendingMs < m.activeMs:
		return min(m.pendingMs, m.highestMs), m.pending, false
	case m.activeMs < Never:
		return m.activeMs, m.active, false
	}
	return m.highestMs, plan.Hold{}, true
}

// read computes the progress of a partition's task. m is the zero value if the partition has not responded.
func (s *source) read(now time.Time, q *Queue, m Mark, end End) reading {
	at := s.group.Partitions[s.first+int(end.Number)]
	if s.bounded && end.Known {
		m.End, m.Idle = at.Bound, true
		if at.Bound < 0 {
			m.End = math.MaxInt64
		}
	}
	if end.Known {
		q.Push(m)
		q.Pass(max(at.Next, end.Start))
	}
	self := plan.Hold{App: s.group.App, Topic: end.Topic, Partition: end.Number, Reason: plan.HoldOldest}
	r := reading{Times: at.Times, timeMs: at.NewestMs, asOf: q.Passed.AsOf, idle: end.Known && q.Idle(), self: self, heldBy: self}
	r.backlog = !q.Drained() && now.Sub(q.Passed.At) > backlogAge
	switch {
	case s.foreign && !r.idle:
		r.timeMs = None
	case len(s.writers) > 0:
		r.timeMs = q.Passed.TimeMs
		if now.Sub(q.Passed.At) <= backlogAge && q.Passed.HeldBy.Topic != "" {
			r.heldBy = q.Passed.HeldBy
		}
	}
	return r
}

// slowest finds the slowest partition of each alignment group.
func (t *Tracker) slowest(r *Request) map[string]Slowest {
	groups := map[int]Slowest{}
	for _, s := range r.sources {
		group, aligned := t.groups[s.node]
		for i := 0; aligned && !s.mark.Derived && i < len(s.readers); i++ {
			if was, ok := groups[group]; s.readers[i].backlog && (!ok || s.readers[i].timeMs < was.TimeMs) {
				hold := s.readers[i].self
				hold.Reason = plan.HoldAlignment
				groups[group] = Slowest{s.readers[i].timeMs, s.node.Sub, hold}
			}
		}
	}
	byTopic := map[string]Slowest{}
	for n, group := range t.groups {
		if slowest, ok := groups[group]; ok {
			byTopic[n.Topic] = slowest
		}
	}
	return byTopic
}

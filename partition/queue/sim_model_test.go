package queue

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// model is a queue the naive way: a struct for every record of the stream, and a scan for every request.
type model struct {
	cfg       Config
	retaining bool
	inherited bool
	items     []item
	givenUp   int64
	done      []record.Offset
}

type item struct {
	there, done, dying, kept bool
	delayed                  bool // by its header, and never delivered
	putOff                   bool // by Later
	mine                     bool // this incarnation has delivered it
	count                    int
	due                      time.Time
}

func (it *item) open() bool { return it.there && !it.done && !it.dying && !it.kept }

func (m *model) clone() *model {
	c := *m
	c.items, c.done = slices.Clone(m.items), nil
	return &c
}

// follow takes in what the stream has got and lost.
func (m *model) follow(src *records) {
	for i, e := range src.all {
		if i == len(m.items) {
			m.items = append(m.items, item{delayed: !e.NotBefore.IsZero(), due: e.NotBefore})
		}
		m.items[i].there = e.Bytes > 0
	}
}

func (m *model) wait(count int) time.Duration {
	if n := len(m.cfg.Backoff); n > 0 {
		return m.cfg.Backoff[min(count, n)-1]
	}
	return m.cfg.AckWait
}

func (m *model) finish(i int) {
	if m.items[i] = (item{there: true, done: true}); m.retaining {
		m.done = append(m.done, record.Offset(i))
	}
}

func (m *model) exhausted(it *item) bool {
	return m.cfg.MaxDeliveries > 0 && it.count >= m.cfg.MaxDeliveries
}

func (m *model) giveUp(i int, keep bool) {
	if m.cfg.DeadLetters != "" {
		m.items[i].dying = true
		return
	}
	if m.givenUp++; keep && m.retaining {
		m.items[i].kept = true
	} else {
		m.finish(i)
	}
}

func (m *model) tick(now time.Time) {
	for i := range m.items {
		if it := &m.items[i]; it.open() && !it.due.After(now) {
			if it.putOff = false; m.exhausted(it) {
				m.giveUp(i, true)
			}
		}
	}
}

func (m *model) counts() (pending int64, out, redelivered int) {
	for _, it := range m.items {
		switch {
		case !it.there || it.done || it.kept:
		case it.count == 0:
			pending++
		default:
			out++
			redelivered += min(it.count-1, 1)
		}
	}
	return pending, out, redelivered
}

// next returns the record to deliver, or -1.
func (m *model) next(now time.Time) int {
	if now.Before(m.cfg.PausedUntil) {
		return -1
	}
	due := func(it item) bool { return it.open() && !it.due.After(now) }
	if i := slices.IndexFunc(m.items, func(it item) bool { return due(it) && it.count > 0 }); i >= 0 {
		return i
	}
	if _, out, _ := m.counts(); m.cfg.MaxOut > 0 && out >= m.cfg.MaxOut {
		return -1
	}
	return slices.IndexFunc(m.items, due)
}

// take leaves the sequences out.
func (m *model) take(now time.Time, n int) (got []Delivery) {
	for i := m.next(now); i >= 0 && len(got) < n; i = m.next(now) {
		count := m.items[i].count + 1
		m.items[i] = item{there: true, mine: true, count: count, due: now.Add(m.wait(count))}
		pending, _, _ := m.counts()
		got = append(got, Delivery{Offset: record.Offset(i), Count: count, Pending: pending})
	}
	return got
}

func (m *model) settle(now time.Time, s Settlement) {
	i, it := int(s.Offset), &m.items[s.Offset]
	if s.Outcome == Ack && m.cfg.Acks == AckUpTo {
		for earlier, e := range m.items[:i] {
			if e.open() && !e.delayed {
				m.finish(earlier)
			}
		}
	}
	if it.there && it.kept && s.Outcome == Ack {
		m.finish(i)
	}
	if !it.open() {
		return
	}
	if s.Outcome != Unsent && m.inherited && !it.mine && s.Count > it.count {
		*it = item{there: true, count: s.Count, due: now.Add(m.wait(s.Count))}
	}
	switch {
	case s.Outcome == Ack:
		m.finish(i)
	case s.Outcome == Reject:
		it.count = max(it.count, 1)
		m.giveUp(i, false)
	case s.Count != it.count:
	case s.Outcome == Working && !it.putOff:
		it.due = now.Add(m.wait(it.count))
	case s.Outcome == Later && m.exhausted(it):
		m.giveUp(i, true)
	case s.Outcome == Later:
		it.due, it.putOff = now.Add(s.Delay), s.Delay > 0
	case s.Outcome == Unsent:
		it.count, it.due = it.count-1, now
	}
}

func (m *model) copied(offset record.Offset) {
	if it := m.items[offset]; it.there && it.dying {
		m.givenUp++
		m.finish(int(offset))
	}
}

package batch

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// timerList is the pending timers of an actor. A timer stays in it until its message is handled, and that message counts only if name
// and due time are still there. A replacement never has the due time of a timer that has fired.
type timerList []mailbox.PendingTimer

// indexOf returns the timer that a message belongs to, or -1.
func (l timerList) indexOf(m *Message) int {
	return slices.Index(l, mailbox.PendingTimer{Name: m.Timer, DueMs: m.DueMs})
}

func (l timerList) without(m *Message) timerList {
	if i := l.indexOf(m); i >= 0 {
		return slices.Delete(l, i, i+1)
	}
	return l
}

func (o *operator) timersOf(id string) (timerList, error) {
	row, ok, err := o.system.Get(mailbox.TimersKey(id))
	if err != nil || !ok {
		return nil, err
	}
	return mailbox.DecodeTimers(row)
}

func (o *operator) putTimers(id string, timers timerList) error {
	if len(timers) == 0 {
		return o.system.Delete(mailbox.TimersKey(id))
	}
	o.row = mailbox.AppendTimers(o.row[:0], timers)
	return o.system.Put(mailbox.TimersKey(id), o.row)
}

// changeTimer updates the list and the rows that are ordered by due time.
func (o *operator) changeTimer(id string, timers *timerList, t Timer) error {
	p := mailbox.PendingTimer{Name: t.Name, DueMs: max(t.Due.Add(time.Millisecond-1).UnixMilli(), o.nowMs()+1)}
	if i := slices.IndexFunc(*timers, func(old mailbox.PendingTimer) bool { return old.Name == t.Name }); i >= 0 {
		if hasFired, err := o.hasFired(id, (*timers)[i], p); err != nil {
			return err
		} else if hasFired {
			p.DueMs++
		}
		if err := o.system.Delete(mailbox.DueKey(id, (*timers)[i])); err != nil {
			return err
		}
		*timers = slices.Delete(*timers, i, i+1)
	}
	if t.Cancel {
		return nil
	}
	key := mailbox.DueKey(id, p)
	*timers = append(*timers, p)
	o.timers.expect(p.DueMs, key)
	o.row = mailbox.AppendDue(o.row[:0], t.Payload, t.Method)
	return o.system.Put(key, o.row)
}

// hasFired reports whether the message of a timer is on its way, and would count for its replacement. Only a clock that has stepped back
// gives both the same due time then.
func (o *operator) hasFired(id string, old, replacement mailbox.PendingTimer) (bool, error) {
	if old != replacement {
		return false, nil
	}
	_, isDue, err := o.system.Get(mailbox.DueKey(id, old))
	return !isDue, err
}

func (o *operator) dropTimer(*Message) error {
	o.rt.CountSkipped(o.plan.Node, plan.WhyCancelledTimer)
	return nil
}

// timerScan is all that a task keeps in memory of its timers.
type timerScan struct {
	nextMs int64  // none is due earlier
	from   []byte // where the timers that are due continue; nil: at nextMs
	// aheadMs is how far to look for the next timer. It grows while none fires: each cancelled timer leaves a tombstone in the
	// database, and a search to the end would pass all of them again and again.
	aheadMs int64
}

const (
	minTimerAheadMs = 100
	maxTimerAheadMs = 60_000 // beyond it, the search has no end
)

func newTimerScan() timerScan { return timerScan{aheadMs: maxTimerAheadMs} }

// expect notes a new timer. After the clock has stepped back, it may be due before the point that a search has reached.
func (s *timerScan) expect(dueMs int64, key []byte) {
	if s.nextMs = min(s.nextMs, dueMs); s.from != nil && bytes.Compare(key, s.from) < 0 {
		s.from = key
	}
}

// fireTimers sends the messages of due timers to the mailbox.
func (o *operator) fireTimers(nowMs int64) (err error) {
	s := &o.timers
	if nowMs < s.nextMs {
		return nil
	}
	if s.from == nil {
		s.from, s.aheadMs = mailbox.OrderedKey(mailbox.DuePrefix, s.nextMs), min(4*s.aheadMs, maxTimerAheadMs)
	}
	s.from, err = scan(o.system, s.from, mailbox.OrderedKey(mailbox.DuePrefix, nowMs+1), func(key, row []byte) error {
		m, err := mailbox.DecodeDue(key, row)
		if err != nil {
			return err
		}
		m.TimeMs, s.aheadMs = nowMs, minTimerAheadMs
		if err := o.post(o.Type, &m); err != nil {
			return err
		}
		return o.system.Delete(key)
	})
	if err != nil || s.from != nil {
		return err
	}
	return o.findNextTimer(nowMs)
}

func (o *operator) findNextTimer(nowMs int64) error {
	s := &o.timers
	if s.nextMs = nowMs + s.aheadMs; s.aheadMs == maxTimerAheadMs {
		s.nextMs = watermark.Never
	}
	var damaged error
	lo, hi := mailbox.OrderedKey(mailbox.DuePrefix, nowMs+1), mailbox.OrderedKey(mailbox.DuePrefix, s.nextMs)
	err := o.system.Range(lo, hi, false, func(key, _ []byte) bool {
		s.nextMs, _, damaged = mailbox.SplitOrderedKey(key)
		return false
	})
	return cmp.Or(err, damaged)
}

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

// A timer is in two rows of the system store. The actor's list has its name and due time, and decides whether it counts.
// The due row, whose key begins with the due time, has its payload, and lets the task find the next timers of all actors.
//
// A timer fires in two steps. fireTimers sends its message to the mailbox, and deletes the due row. When that message has
// its turn, it goes to the handler only if the list still has its name and due time, and the timer leaves the list. So a
// timer can be cancelled or replaced until it is handled, although its message cannot be taken back.
//
// Example: an actor sets the timer "remind" for 5,000. At 5,000 the message (remind, 5,000) enters the mailbox. An earlier
// message is still ahead of it, and sets "remind" for 9,000. The list now has (remind, 9,000), so the first timer's message
// is dropped and counted, and the handler gets only the one at 9,000.
//
// Special cases:
//   - A due time is rounded up to a millisecond, so that no timer fires early, and is at least a millisecond after the
//     task's clock. So a replacement differs from a timer that has fired.
//   - If the clock has stepped back, a replacement can have the very due time of a timer that has fired. It is then moved
//     by a millisecond, or the old message would count for it.
//   - A timer fires whatever its actor is doing. Its message waits like any other while the actor is in a batch, or is
//     blocked because an earlier message has failed.
//   - One call fires a limited number of timers, and the next goes on from there. Messages are handled in between.
//   - The search for the next timer looks only a short time ahead; see timerScan.aheadMs. If it finds none, the task
//     wakes at the end of that time and looks further.

// timerList is the timers of an actor whose messages have not been handled.
type timerList []mailbox.PendingTimer

// indexOf returns the timer that a message belongs to, or -1.
func (l timerList) indexOf(m *Message) int {
	return slices.Index(l, mailbox.PendingTimer{Name: m.Timer, DueMs: m.DueMs})
}

// without removes the timer that a message belongs to, if there is one. It changes l.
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
	roundedUpMs := t.Due.Add(time.Millisecond - 1).UnixMilli()
	p := mailbox.PendingTimer{Name: t.Name, DueMs: max(roundedUpMs, o.nowMs()+1)}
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
	_, hasDueRow, err := o.system.Get(mailbox.DueKey(id, old))
	return !hasDueRow, err
}

// dropTimer finishes the message of a timer that was cancelled or replaced after it had fired.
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

// newTimerScan is due at once, and searches all rows, since an earlier task attempt may have left timers at any time.
func newTimerScan() timerScan { return timerScan{aheadMs: maxTimerAheadMs} }

// expect notes a new timer. After the clock has stepped back, it may be due before the point that a search has reached.
func (s *timerScan) expect(dueMs int64, key []byte) {
	s.nextMs = min(s.nextMs, dueMs)
	if searchHasPassed := s.from != nil && bytes.Compare(key, s.from) < 0; searchHasPassed {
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
		s.from = mailbox.OrderedKey(mailbox.DuePrefix, s.nextMs)
		s.aheadMs = min(4*s.aheadMs, maxTimerAheadMs) // unless a timer fires below
	}
	s.from, err = scan(o.system, s.from, mailbox.OrderedKey(mailbox.DuePrefix, nowMs+1), func(key, row []byte) error {
		m, err := mailbox.DecodeDue(key, row)
		if err != nil {
			return err
		}
		m.TimeMs = nowMs
		s.aheadMs = minTimerAheadMs
		if err := o.post(o.Type, &m); err != nil {
			return err
		}
		return o.system.Delete(key)
	})
	if moreAreDue := s.from != nil; err != nil || moreAreDue {
		return err
	}
	return o.findNextTimer(nowMs)
}

// findNextTimer sets nextMs to the due time of the next timer, or to the end of the time that it has searched.
func (o *operator) findNextTimer(nowMs int64) error {
	s := &o.timers
	s.nextMs = nowMs + s.aheadMs
	if s.aheadMs == maxTimerAheadMs {
		s.nextMs = watermark.Never
	}
	var damaged error
	lo := mailbox.OrderedKey(mailbox.DuePrefix, nowMs+1)
	hi := mailbox.OrderedKey(mailbox.DuePrefix, s.nextMs)
	err := o.system.Range(lo, hi, false, func(key, _ []byte) bool {
		s.nextMs, _, damaged = mailbox.SplitOrderedKey(key)
		return false
	})
	return cmp.Or(err, damaged)
}

package engine

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Limits of what may be acknowledged and not durable, whatever time writes give: a start after a power cut holds
// what is small of it in memory, and reads it all.
const (
	mostLooseBytes  = 32 << 20
	mostLooseGroups = 4096
)

// loose is what of a class was acknowledged before it was durable. Only the active bucket of class relaxed has
// any. It belongs to the committer.
type loose struct {
	groups uint64
	bytes  int64
	due    time.Time // when a sync must begin for what no flush covers
	alarm  *time.Timer
	flush  *flush // makes the oldest of these durable; nil: none runs
}

// end says that everything is durable.
func (l *loose) end() {
	l.disarm()
	*l = loose{}
}

// disarm says that nothing waits for a time.
func (l *loose) disarm() {
	if l.alarm != nil {
		l.alarm.Stop()
	}
	l.alarm, l.due = nil, time.Time{}
}

// hurry notes how soon a write wants to be durable. A write may wait only where it does nothing but add entries to
// a log that is known here: what else a log becomes is durable before anybody builds on it, and before space is
// given back for it.
func (t *txn) hurry(st *staging, w state.Write, changes bool) {
	before := st.tail
	switch {
	case changes, st.version == 0, w.Tail.First != before.First, w.Tail.LogStart != before.LogStart,
		w.Tail.Term != before.Term, w.Tail.Vote != before.Vote, w.Tail.Last < before.Last,
		len(w.Entries) > 0 && w.Entries[0].Index <= before.Last:
		t.changes = true
	case w.Sync:
		t.synced = true
	case w.Within > 0 && (t.within == 0 || w.Within < t.within):
		t.within = w.Within
	}
}

// mayWait reports whether a group need not be durable when it is acknowledged. Where it says no, no flush runs any more.
// Error: fault.StorageError.
func (c *class) mayWait(t *txn) (bool, error) {
	may := func() bool {
		return !t.synced && !t.changes && t.within > 0 &&
			c.loose.bytes+t.bytes <= mostLooseBytes && c.loose.groups < mostLooseGroups
	}
	if may() {
		return true, nil
	}
	err := c.awaitFlush()
	return may(), err
}

// loosen notes a group that was written and is not durable, and sees to it that it will be.
func (c *class) loosen(t *txn) {
	l := &c.loose
	l.groups++
	l.bytes += t.bytes
	due := c.s.o.Now().Add(t.within)
	if !l.due.IsZero() && !due.Before(l.due) {
		return
	}
	l.due = due
	if c.s.byHand {
		return // whoever drives the store looks at due
	}
	if l.alarm != nil {
		l.alarm.Stop()
	}
	l.alarm = time.AfterFunc(t.within, func() { c.onCommitter(c.flushInTurn) })
}

// firm makes all that was written durable, and waits for it. It runs on the committer. Error: fault.StorageError.
func (c *class) firm() error {
	if err := c.land(); err != nil {
		return err
	}
	if err := c.awaitFlush(); err != nil || c.loose.groups == 0 {
		return err
	}
	if err := c.s.fencedErr(); err != nil {
		return err
	}
	c.flushLoose().run()
	return c.awaitFlush()
}

// firmBefore makes durable what a replica leaves behind in another class: what it writes here builds on that. Only
// class relaxed may have something, and it never waits for another. Errors: fault.Closing, fault.StorageError.
func (c *class) firmBefore(id record.ReplicaID) error {
	c.s.mu.RLock()
	from := c.s.classes[c.s.replicas[id].home]
	c.s.mu.RUnlock()
	if !from.relaxed() {
		return nil
	}
	var err error
	if wait := from.onCommitter(func() { err = from.firm() }); !wait() {
		return errClosing()
	}
	return err
}

package statedb

// Rows that a changelog has need not reach Badger at once. ApplyBehind keeps them in the row cache, where later changes overwrite them,
// and a checkpoint writes each once. After a crash, the owner replays its changelogs from the mark of the last checkpoint.
//
// A replay overwrites rows whatever they are, so Badger may have rows that are newer than its mark. That has two uses. A checkpoint
// needs no frozen copy of the rows. And a store that is walked is written at once, so that Range needs only Badger's order.
//
//	                          cache      Badger     its mark
//	a=1, with mark 1          a=1        a=1        1
//	a=2 b=2, with mark 2      a=2 b=2    a=1        1
//	a checkpoint begins
//	b=3, with mark 3          a=2 b=3    a=1        1
//	it writes a and b                    a=2 b=3    1, ahead up to 3
//	it ends                                         2, ahead up to 3

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/millstream-io/millstream/state"
)

const (
	// leastKeptRows is the size of a change below which writing it costs too little to be worth a replay.
	leastKeptRows = 32
	// walkedApplies is for how many changes after a Range its store is written at once.
	walkedApplies = 4
)

// backlog is how far Badger's mark is behind. Bytes are those of cached rows, which is about their size in a changelog.
type backlog struct {
	saved   []byte // Badger has all rows up to this mark; nil before the first change since Open
	ahead   []byte // of the newest change
	applied int64  // bytes of all changes, and one for each
	savedAt int64  // applied, as of saved
	since   time.Time
}

func (b *backlog) replayBytes() int64 { return b.applied - b.savedAt }

// change is one call of ApplyBehind.
type change struct {
	rows        []state.StateRow
	mark, ahead []byte
	bytes       int
	keeps       [storeGroups]bool
}

func (c *change) isKept(r state.StateRow) bool {
	return c.keeps[storeGroup(r.Key)] && cachedSize(r.Key, r.Value) <= mostCachedRow
}

// ApplyBehind is Apply for rows that the caller can replay. After a crash, Mark returns the mark of a call at most
// Options.ReplayBytes earlier. If some rows are of later calls, the ahead of the last of those, or of a later one, is appended to it.
func (d *DB) ApplyBehind(rows []state.StateRow, mark, ahead []byte) error {
	if may := d.of.o.MayWriteBehind; may != nil && !may() {
		return d.Apply(rows, mark)
	}
	size, err := checkChange(rows, len(mark)+len(ahead))
	if err != nil {
		return err
	}
	if err := d.enter(); err != nil {
		return err
	}
	defer d.gate.Leave()
	if err := d.of.space.take(size, d.of.held()+writtenTimes*d.of.unwritten.Load()); err != nil {
		d.of.lacksSpace.Store(true)
		return err
	}
	c := &change{rows: rows, mark: append([]byte{}, mark...), ahead: slices.Clone(ahead), bytes: 1}
	for _, r := range rows {
		c.bytes += cachedSize(r.Key, r.Value)
	}
	if err := d.checkpointAbove(d.of.o.ReplayBytes-int64(c.bytes), d.gate.IsShut); err != nil {
		return err
	}
	d.versions.plan(c, d.of.o.ReplayBytes)
	if err := d.applyPlanned(c); err != nil {
		return err
	}
	d.counts.applied(len(rows), size)
	d.checkpointIfDue(false)
	return nil
}

func (d *DB) applyPlanned(c *change) error {
	now := c.rows
	if slices.ContainsFunc(c.rows, c.isKept) {
		now = nil
		for _, r := range c.rows {
			if !c.isKept(r) {
				now = append(now, r)
			}
		}
	}
	v := &d.versions
	if len(now) == 0 && len(c.rows) > 0 {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.take(c, d.of.o.Now())
		return nil
	}
	d.writer.Lock()
	defer d.writer.Unlock()
	if b := v.backlog(); b.replayBytes() > 0 || len(now) < len(c.rows) {
		return d.writeVersion(now, slices.Concat(b.saved, c.ahead), func() { v.take(c, d.of.o.Now()) })
	}
	return d.writeVersion(now, c.mark, func() {
		v.take(c, d.of.o.Now())
		v.behind.saved, v.behind.savedAt = c.mark, v.behind.applied
	})
}

func (v *versions) backlog() backlog {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.behind
}

// plan chooses the stores whose rows stay in the cache.
func (v *versions) plan(c *change, replayLimit int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	keeps := len(c.rows) >= leastKeptRows && v.behind.saved != nil && v.cache.mayKeep(c.bytes) && int64(c.bytes) <= replayLimit
	for i := range v.cache.stores {
		s := &v.cache.stores[i]
		c.keeps[i], s.walked = keeps && s.walked == 0, max(s.walked-1, 0)
	}
}

// take makes a change visible; mu is locked.
func (v *versions) take(c *change, now time.Time) {
	for i, r := range c.rows {
		v.cache.prefetchRows(c.rows, i)
		switch s := &v.cache.stores[storeGroup(r.Key)]; {
		case c.isKept(r):
			v.cache.putDirty(r.Key, r.Value, r.Value != nil)
		case s.isComplete && s.walked == 0 && r.Value != nil:
			v.cache.put(r.Key, r.Value, true)
		default:
			v.cache.replace(r.Key, r.Value, r.Value != nil)
		}
	}
	if v.behind.replayBytes() == 0 {
		v.behind.since = now
	}
	v.mark, v.behind.ahead, v.behind.applied = c.mark, c.ahead, v.behind.applied+int64(c.bytes)
}

// holdWritten holds a version that has the newest rows from lo to hi.
func (d *DB) holdWritten(lo, hi []byte) (version uint64, _ error) {
	first, last := 0, storeGroups-1
	if isInOneStore(lo, hi) {
		first, last = storeGroup(lo), storeGroup(lo)
	}
	for !d.gate.IsShut() {
		version, lagging := d.versions.holdIfWritten(first, last, d.of.o.Now)
		if lagging < 0 {
			return version, nil
		}
		if err := d.writePiece(lagging); err != nil {
			return 0, err
		}
	}
	return 0, d.isClosed()
}

func isInOneStore(lo, hi []byte) bool {
	if len(lo) < 2 || len(hi) < 2 {
		return false
	}
	from, to := binary.BigEndian.Uint16(lo), binary.BigEndian.Uint16(hi)
	return from == to || from+1 == to && len(hi) == 2
}

// holdIfWritten returns a store that has unwritten rows, or else -1 and a version that it holds.
func (v *versions) holdIfWritten(first, last int, now func() time.Time) (version uint64, lagging int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	lagging = -1
	for i := first; i <= last; i++ {
		s := &v.cache.stores[i]
		if len(s.queue) > 0 {
			lagging, s.awaited = i, now()
		}
		if len(s.queue) > 0 || s.walked > 0 { // a single walk, as at a task's start, changes nothing
			s.walked = walkedApplies
		}
	}
	if lagging < 0 {
		version = v.hold()
	}
	return version, lagging
}

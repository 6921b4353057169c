package statedb

// A checkpoint notes the newest mark and the length of each store's queue of dirty rows. It writes those rows in pieces, between which
// other writes get their turn, and then the mark. See behind.go.

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

const (
	checkpointPieceBytes = 512 << 10

	// A checkpoint is cheap enough when it writes one byte for so many that a replay would read, and those are at least leastReplayBytes.
	replayedPerWritten = 8
	leastReplayBytes   = 4 << 20

	// maxCheckpointAge is far below the time for which compaction keeps the tombstones that a replay needs.
	maxCheckpointAge = 5 * time.Minute
	// closingCheckpointTime bounds a stop. If that is not enough, the next start replays.
	closingCheckpointTime = 8 * time.Second

	// A Range waits for the unwritten rows of its store. So for rangeMemory after one has, they are kept below maxAwaitedRows.
	rangeMemory    = time.Minute
	maxAwaitedRows = 250_000
)

// closeWithCheckpoint shares its deadline with the databases that are closed just before and after, as at a node's stop.
func (d *DB) closeWithCheckpoint() error {
	s, pieces := d.of, 0
	return d.checkpointAbove(0, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		now := s.o.Now()
		if pieces++; pieces == 1 && now.Sub(s.closedAt) > time.Second {
			s.closeBy = now.Add(closingCheckpointTime)
		}
		s.closedAt = now
		return pieces > storeGroups && now.After(s.closeBy) // a small one always ends
	})
}

// checkpointIfDue starts a checkpoint beside the caller.
func (d *DB) checkpointIfDue(isWanted bool) {
	if !d.isCheckpointDue(isWanted) || !d.gate.Enter() {
		return
	}
	if !d.checkpointer.TryLock() {
		d.gate.Leave()
		return
	}
	go func() {
		defer d.gate.Leave()
		defer d.checkpointer.Unlock()
		err := d.checkpoint(d.gate.IsShut)
		if code := fault.CodeOf(err); err != nil && code != fault.DiskFull && code != fault.Closing {
			d.fail(err)
		}
	}()
}

func (d *DB) isCheckpointDue(isWanted bool) bool {
	v := &d.versions
	v.mu.Lock()
	defer v.mu.Unlock()
	replay, c := v.behind.replayBytes(), v.cache
	if replay == 0 {
		return false
	}
	isCheap := c.unwrittenBytes == 0 || replay >= max(replayedPerWritten*int64(c.unwrittenBytes), leastReplayBytes)
	lacksRoom := !c.mayKeep(c.unwrittenBytes / 8)
	isOld := replay >= d.of.o.ReplayBytes/4*3 || d.of.o.Now().Sub(v.behind.since) >= maxCheckpointAge
	delaysRange := slices.ContainsFunc(c.stores[:], func(s cachedStore) bool {
		return len(s.queue) > maxAwaitedRows && d.of.o.Now().Sub(s.awaited) < rangeMemory
	})
	return delaysRange || isWanted || isCheap || lacksRoom || isOld
}

// checkpointAbove returns when a replay would read at most so many bytes.
func (d *DB) checkpointAbove(bytes int64, givesUp func() bool) error {
	exceeds := func() bool { b := d.versions.backlog(); return b.replayBytes() > max(bytes, 0) }
	if !exceeds() {
		return nil
	}
	d.checkpointer.Lock()
	defer d.checkpointer.Unlock()
	if !exceeds() {
		return nil
	}
	return d.checkpoint(givesUp)
}

// checkpoint needs d.checkpointer.
func (d *DB) checkpoint(givesUp func() bool) error {
	v, began := &d.versions, d.of.o.Now()
	v.mu.Lock()
	mark, applied, stores := v.mark, v.behind.applied, v.cache.stores
	v.mu.Unlock()
	for i, s := range stores {
		for end := s.dequeued + int64(len(s.queue)); v.dequeued(i) < end; {
			if givesUp() {
				return d.isClosed()
			}
			if err := d.writePiece(i); err != nil {
				return err
			}
		}
	}
	d.writer.Lock()
	defer d.writer.Unlock()
	b, stored := v.backlog(), mark
	if b.savedAt >= applied {
		return nil
	}
	if b.applied > applied {
		stored = slices.Concat(mark, b.ahead)
	}
	if err := d.of.space.takeReserved(int64(len(stored)), d.of.held()); err != nil {
		return err
	}
	return d.writeVersion(nil, stored, func() {
		v.behind.saved, v.behind.savedAt, v.behind.since = mark, applied, began
		v.cache.resize(v.cache.most)
	})
}

func (v *versions) dequeued(store int) int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.cache.stores[store].dequeued
}

// writePiece writes the first rows of a store's queue.
func (d *DB) writePiece(store int) error {
	d.writer.Lock()
	defer d.writer.Unlock()
	if err := d.of.space.takeReserved(checkpointPieceBytes, d.of.held()); err != nil {
		return err
	}
	v := &d.versions
	v.mu.Lock()
	rows, hashes := v.cache.beginPiece(store)
	stored := slices.Concat(v.behind.saved, v.behind.ahead)
	v.mu.Unlock()
	if hashes == 0 { // another caller has written them
		return nil
	}
	return d.writeVersion(rows, stored, func() { v.cache.endPiece(store, hashes) })
}

// beginPiece returns copies of the first rows of a store's queue, and how many hashes they cover. It may be repeated.
func (c *rowCache) beginPiece(store int) (rows []state.StateRow, hashes int) {
	queue := c.stores[store].queue
	copies := make([]byte, 0, min(c.unwrittenBytes, checkpointPieceBytes+mostCachedRow))
	for ; hashes < len(queue) && len(copies) < checkpointPieceBytes; hashes++ {
		c.prefetch(queue, hashes)
		c.eachUnwritten(store, queue[hashes], func(r cachedRow) {
			r[flagsAt] = r[flagsAt]&^dirty | writing
			copies = append(copies, r...)
		})
	}
	rows = make([]state.StateRow, 0, hashes)
	for len(copies) > 0 {
		r := firstCachedRow(copies)
		row := state.StateRow{Key: r.key()}
		if r.is(exists) {
			row.Value = r.value()
		}
		rows, copies = append(rows, row), copies[len(r):]
	}
	return rows, hashes
}

// endPiece lets the cache give up the rows of a piece. Those that have changed meanwhile are in the queue again.
func (c *rowCache) endPiece(store, hashes int) {
	s := &c.stores[store]
	for i, hash := range s.queue[:hashes] {
		c.prefetch(s.queue, i)
		c.eachUnwritten(store, hash, func(r cachedRow) { c.setFlags(r, r[flagsAt]&^writing) })
	}
	if s.queue, s.dequeued = s.queue[hashes:], s.dequeued+int64(hashes); len(s.queue) == 0 {
		s.queue = nil
	}
}

func (c *rowCache) eachUnwritten(store int, hash uint32, see func(cachedRow)) {
	for slot := c.index.first(hash); slot >= 0; slot = c.index.after(slot, hash) {
		if r := c.rowAt(c.index.slots[slot].place); r.is(unwritten) && storeGroup(r.key()) == store {
			see(r)
		}
	}
}

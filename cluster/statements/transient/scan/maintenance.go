package scan

// Deleting a key from an LSM tree leaves its value in the files for an unknown time. So what must leave the disk is left behind: the
// entries that are still needed are copied to a new database, and the old one is removed. Reads and updates go on during the copy.
//
// Example: an index is copied as of offset 100, while readers take it to 120. It then continues in the new database from 100, and the next
// reader applies those 20 records again.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

const (
	sweepInterval = 5 * time.Second
	// An index is removed after idleTime without a read, or after replacedTime if the table was since read with another declaration.
	idleTime     = 24 * time.Hour
	replacedTime = time.Minute
	// readerGrace is how long a replaced database stays for its readers. They then go on with a replay.
	readerGrace = time.Minute
	// trimInterval is how often a database is copied for retention, which may never pause.
	trimInterval = 10 * time.Minute
	// A database may have this much waste beyond the size of its entries, and an index this many deleted keys beyond its rows.
	slackBytes = 256 << 20
	slackKeys  = 10_000
)

// Maintain removes what the indexes no longer need, until ctx ends. It removes all of them then.
func (x *Indexes) Maintain(ctx context.Context) {
	x.leftovers.Do(x.wipeLeftovers)
	defer x.close()
	for tick := time.Tick(sweepInterval); ; {
		select {
		case <-tick:
			x.sweep(ctx, time.Now())
		case <-ctx.Done():
			return
		}
	}
}

func (x *Indexes) wipeLeftovers() {
	all, err := x.States.List()
	for _, d := range all {
		if strings.HasPrefix(d.Task, DatabasePrefix) {
			err = errors.Join(err, x.States.Wipe(d.Task))
		}
	}
	if err != nil {
		x.Logger.Warn("earlier indexes of tables not deleted", "err", err)
	}
}

func (x *Indexes) close() {
	x.mu.Lock()
	x.closed = true
	x.mu.Unlock()
	for _, ix := range x.all() {
		x.remove(ix)
	}
	x.retire(time.Time{})
	x.wipeRetired(time.Now())
}

func (x *Indexes) all() []*index {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Concat(slices.Collect(maps.Values(x.byTable))...)
}

func (ix *index) inTurn(work func()) {
	ix.turn <- struct{}{}
	defer func() { <-ix.turn }()
	work()
}

func (x *Indexes) remove(ix *index) {
	id := tableID{ix.table.Name, ix.table.Topic}
	x.mu.Lock()
	if x.byTable[id] = slices.DeleteFunc(x.byTable[id], func(other *index) bool { return other == ix }); len(x.byTable[id]) == 0 {
		delete(x.byTable, id)
	}
	x.mu.Unlock()
	ix.inTurn(func() {
		ix.removed = true
		ix.discard()
	})
}

func (x *Indexes) sweep(ctx context.Context, now time.Time) {
	if all := x.all(); len(all) > 0 {
		declared := map[tableID]bool{}
		for _, src := range x.Tables() {
			declared[tableID{src.Name, src.Topic}] = true
		}
		for _, ix := range all {
			topic, err := x.Port.Topic(x.Who, broker.TopicRef{Name: ix.table.Topic})
			if err != nil || topic.ID != ix.topic || !declared[tableID{ix.table.Name, ix.table.Topic}] || x.idle(ix, now) {
				x.remove(ix)
				continue
			}
			s := &Scanner{Port: x.Port, Who: x.Who, Topics: map[string]broker.Topic{topic.Name: topic}, Owner: noOwner{}, timeout: time.Second}
			if b, err := s.bounds(ctx, topic.Name); err == nil { // otherwise at the next sweep
				ix.inTurn(func() { ix.review(b, now) })
			}
		}
	}
	if x.needsCopy(now) {
		began := time.Now()
		old := x.retire(now)
		for _, ix := range x.all() {
			ix.move(ctx, old)
		}
		x.nextCopy = now.Add(restFactor * time.Since(began))
	}
	x.wipeRetired(now)
}

func (x *Indexes) idle(ix *index, now time.Time) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	others := x.byTable[tableID{ix.table.Name, ix.table.Topic}]
	replaced := slices.ContainsFunc(others, func(o *index) bool { return o.usedAt.After(ix.usedAt) })
	return now.Sub(ix.usedAt) > idleTime || replaced && now.Sub(ix.usedAt) > replacedTime
}

// review finds what the topic has lost, also if nobody reads the table.
func (ix *index) review(b bounds, now time.Time) {
	if ix.db == nil || len(b.ends) < len(ix.extents) {
		return
	}
	erased, trimmed := false, false
	for p, t := range ix.targets {
		erased = erased || b.ends[p].Removals.LastErasure > t.Removals.LastErasure
		trimmed = trimmed || b.starts[p].Offset > ix.extents[p].start
	}
	many := ix.counts[liveEntries] + slackKeys
	if erased || trimmed && !ix.sameLog(b) || ix.expired && ix.counts[deletedEntries] > many {
		ix.discard()
		return
	}
	if trimmed {
		ix.set(ix.aimedAt(b))
	}
	if ix.deletions > many || ix.trimmed && now.Sub(ix.db.createdAt) > trimInterval {
		ix.db.garbage.Store(true)
	}
}

// needsCopy is also true on a full disk, where the copy fails at once and so frees all space.
func (x *Indexes) needsCopy(now time.Time) bool {
	x.mu.Lock()
	d := x.current
	x.mu.Unlock()
	if d == nil {
		return false
	}
	return d.open() != nil || x.checkDisk() != nil ||
		len(x.retired) == 0 && !now.Before(x.nextCopy) && (d.garbage.Load() || d.DiskBytes() > 2*x.bytes.Load()+slackBytes)
}

// retire gives new contents a new database, and returns the old one or nil.
func (x *Indexes) retire(now time.Time) (old *database) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if old, x.current = x.current, nil; old != nil {
		old.retiredAt, x.retired = now, append(x.retired, old)
	}
	return old
}

func (x *Indexes) wipeRetired(now time.Time) {
	x.retired = slices.DeleteFunc(x.retired, func(d *database) bool {
		if d.readers.Load() > 0 && now.Sub(d.retiredAt) < readerGrace {
			return false
		}
		if d.open() == nil {
			_ = d.Close() // its contents no longer matter
		}
		err := x.States.Wipe(d.name)
		if err != nil && fault.CodeOf(err) != fault.Closing {
			x.Logger.Warn("earlier indexes of tables not deleted", "err", err)
		}
		return err == nil
	})
}

// move takes the index out of a retired database.
func (ix *index) move(ctx context.Context, old *database) {
	var from *snapshot
	ix.inTurn(func() {
		if ix.db == old {
			from = ix.snapshot()
		}
	})
	if from == nil {
		return
	}
	defer from.release()
	copied, err := ix.of.copyOf(ctx, from)
	ix.inTurn(func() {
		switch {
		case ix.db != old || ctx.Err() != nil: // it was discarded meanwhile, or is about to be
		case err != nil:
			_ = ix.suspend(err) // no scan waits for this
		default:
			ix.set(copied)
			return
		}
		if copied.db != nil {
			copied.db.garbage.Store(true)
		}
	})
}

// copyOf writes the surviving entries of a snapshot to the current database.
func (x *Indexes) copyOf(ctx context.Context, from *snapshot) (to contents, err error) {
	to = from.contents
	to.counts, to.bytes, to.deletions, to.trimmed = [2]int64{}, 0, 0, false
	if to.db, err = x.database(); err != nil {
		return to, err
	}
	var p page
	var parser entryParser
	prefix := from.key(liveEntries, "")[:prefixBytes-1]
	for next := prefix; ; next = p.next() {
		if err := ctx.Err(); err != nil {
			return to, err
		}
		if err := p.read(from.Snapshot, next, prefix, maxPageBytes); err != nil {
			return to, err
		}
		var kept []state.StateRow
		for _, r := range p.rows {
			e, err := parser.parse(r.Value)
			if err != nil {
				return to, err
			}
			if left := from.surviving(e, from.extents); len(left) < len(e) {
				r.Value = left.append(nil)
			}
			if r.Value != nil {
				kept = append(kept, r)
				to.count(r, 1)
			}
		}
		if err := x.write(to.db, kept, 0); err != nil || !p.full {
			return to, err
		}
	}
}

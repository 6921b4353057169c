package scan

import (
	"context"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/state"
)

// chargeBytes is the step in which a writer takes memory.
const chargeBytes = 64 << 10

// writer collects the entries that one turn changes.
type writer struct {
	contents // as they will be
	before   *snapshot
	memory   *querymemory.Lease

	rows      []state.StateRow
	stored    []storedAs     // for each of rows
	positions map[string]int // in rows, by id
	parser    entryParser
	encoded   []byte

	heldBytes int64
	records   int
	full      bool
}

// storedAs says where the database has an entry.
type storedAs struct {
	found bool
	kind  byte
}

// read applies a partition's records until its target is reached or the turn is full.
func (w *writer) read(ctx context.Context, c *cursor) error {
	p, records := int(c.number), w.before.index.records
	if c.from, c.end = w.extents[p].end, w.targets[p].Offset; w.full || c.from >= c.end {
		return nil
	}
	for !w.full && c.next(ctx) {
		if r := c.removals; r.Known && (r.Erasing || r.LastErasure < w.targets[p].Removals.LastErasure) {
			return errNoIndex // a local follower still has an erased record
		}
		keyed, err := records.classify(ctx, c, &w.summary)
		if keyed && err == nil {
			err = w.add(records.id, &records.current)
		}
		if err != nil {
			return err
		}
		w.advance(p, c.Offset+1)
		w.records++
		w.full = w.full || w.records >= turnRecords
	}
	if !w.full && c.err == nil {
		w.advance(p, c.end)
	}
	w.trim(p, c.of.extents[c.topic][p].start)
	return c.err
}

func (w *writer) add(id []byte, c *change) error {
	at, known := w.positions[string(id)]
	if !known {
		at = len(w.rows)
		if err := w.load(string(id)); err != nil {
			return w.db.fail(err)
		}
	}
	r := &w.rows[at]
	e, err := w.parser.parse(r.Value)
	if err != nil {
		return w.db.fail(err)
	}
	e = e.with(c)
	w.scatter.moved = w.scatter.moved || e.spansPartitions()
	if r.Key[prefixBytes-1] = liveEntries; e.onlyDeletes() {
		r.Key[prefixBytes-1] = deletedEntries
	}
	held := cap(r.Value)
	w.encoded = e.append(w.encoded[:0])
	r.Value = append(r.Value[:0], w.encoded...)
	w.hold(cap(r.Value) - held)
	return nil
}

// load appends the stored entry of an id to rows, or an empty one.
func (w *writer) load(id string) (err error) {
	r, was := state.StateRow{Key: w.key(liveEntries, id)}, storedAs{}
	for kind, count := range w.before.counts {
		if count > 0 && !was.found && id <= w.before.highest {
			r.Key[prefixBytes-1], was.kind = byte(kind), byte(kind)
			if r.Value, was.found, err = w.before.Get(nil, r.Key); err != nil {
				return err
			}
		}
	}
	if w.highest = max(w.highest, id); was.found {
		w.count(r, -1)
	}
	w.positions[id], w.rows, w.stored = len(w.rows), append(w.rows, r), append(w.stored, was)
	w.hold(entryBytes + rowOverhead + 2*len(r.Key) + cap(r.Value))
	return nil
}

// hold charges bytes twice, because the database copies them. A lack of memory ends the turn.
func (w *writer) hold(n int) {
	w.heldBytes += int64(n)
	short := 2*w.heldBytes - w.memory.Held()
	w.full = w.full || w.heldBytes >= turnBytes || short >= chargeBytes && !w.memory.Try(short)
}

// finish counts the entries, and returns the rows to apply.
func (w *writer) finish() []state.StateRow {
	for i, was := range w.stored {
		r := w.rows[i]
		if w.count(r, 1); was.found && was.kind != r.Key[prefixBytes-1] {
			w.rows = append(w.rows, state.StateRow{Key: w.key(was.kind, string(r.Key[prefixBytes:]))})
			if was.kind == liveEntries {
				w.deletions++
			}
		}
	}
	return w.rows
}

package index

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// checkpoint is the content of the rows, and the changes since they were written.
type checkpoint struct {
	through record.Offset // T of the rows that the index began with
	floor   record.Offset // and their first offset

	chunks  map[int64][]byte // the rows' chunks until the rebuild has passed them
	current *chunk           // one of them, decoded
	number  int64            // which

	gaps       gaps
	loadedGaps gaps            // those of the rows that the index began with
	storedGaps map[int64]int64 // the ends of those that have a row, by their starts

	stored  map[int64]struct{} // chunks that have a row
	dirty   map[int64]struct{}
	touched int64 // one key of dirty plus 1, to save map lookups
	unsaved bool
	first   record.Offset // of the newest checkpoint
	hasGaps bool          // offsets without records were passed since then
	tighten bool          // limits have changed, and were not applied to the existing records
}

// Unsaved reports whether a removal or a change of limits might be lost in a rebuild without Changes. A request that caused it
// waits until the rows are durable; for removals by time and limits, one checkpoint a second is enough.
func (x *Index) Unsaved() bool { return x.saved.unsaved && x.end >= x.saved.through }

// Changes makes a checkpoint at End, and returns the rows that differ from the last one. Write them in order, preferably
// atomically: any prefix of them loses nothing that the last checkpoint had. Keys have at most 9 bytes, values about 4 KiB. It
// returns nil while a rebuild has not reached its checkpoint, and with Err.
func (x *Index) Changes() []state.StateRow {
	c := &x.saved
	if x.err != nil || x.end < c.through {
		return nil
	}
	var rows []state.StateRow
	lowest := int64(x.first / chunkOffsets)
	for _, n := range slices.Sorted(maps.Keys(c.dirty)) {
		if n >= lowest {
			rows = append(rows, state.StateRow{Key: chunkKey(n), Value: x.chunkAt(n).encode()})
			c.stored[n] = struct{}{}
		}
	}
	gapRows, passedGaps := c.gapChanges(lowest)
	rows = slices.Concat(rows, gapRows, x.rollupChanges())
	h := head{through: x.end, first: x.first, keep: x.Keep(), limits: x.limits.ofLog(), lastMs: x.lastMs, lastID: x.lastID}
	rows = append(rows, state.StateRow{Key: []byte{headKey}, Value: h.encode()})
	deletes := len(rows)
	rows = append(rows, passedGaps...)
	for n := range c.stored {
		if n < lowest {
			rows = append(rows, state.StateRow{Key: chunkKey(n)})
			delete(c.stored, n)
		}
	}
	slices.SortFunc(rows[deletes:], func(a, b state.StateRow) int { return slices.Compare(a.Key, b.Key) })
	clear(c.dirty)
	c.touched, c.unsaved, c.first, c.hasGaps = 0, false, x.first, false
	return rows
}

// chunkAt returns the offsets of a chunk that are below End and have no record.
func (x *Index) chunkAt(n int64) *chunk {
	var c chunk
	for i := range c {
		base := record.Offset(n*chunkOffsets + int64(i)*blockOffsets)
		b := x.blockOf(base)
		for w := range c[i] {
			if below := x.end - base - record.Offset(64*w); below > 0 {
				c[i][w] = ^uint64(0) >> (64 - min(below, 64))
			}
			if b != nil {
				c[i][w] &^= b.live[w]
			}
		}
	}
	return &c
}

func (x *Index) restore(rows []state.StateRow) error {
	c, o := &x.saved, &x.options
	*c = checkpoint{chunks: map[int64][]byte{}, stored: map[int64]struct{}{}, dirty: map[int64]struct{}{}}
	c.storedGaps = map[int64]int64{}
	c.unsaved = o.Limits.ofLog() != Limits{} // a later incarnation must know these limits, in case they are raised meanwhile
	for _, row := range rows {
		if row.Value == nil {
			continue
		}
		if isGap(row) {
			g, err := decodeGap(row)
			if err != nil {
				return err
			}
			c.storedGaps[g.from] = g.to
			continue
		}
		if string(row.Key) == string(rollupsKey) {
			runs, err := decodeRollups(row.Value)
			if err != nil {
				return err
			}
			x.rollups = rollups{runs: runs, stored: true}
			continue
		}
		if len(row.Key) != 1 || row.Key[0] != headKey {
			n, err := checkChunk(row)
			if err != nil {
				return err
			}
			c.chunks[n], c.stored[n] = row.Value, struct{}{}
			continue
		}
		h, err := decodeHead(row.Value)
		if err != nil {
			return err
		}
		x.end = max(o.Start, min(h.keep, o.End))
		x.first, x.limits, x.lastMs, x.lastID = x.end, o.Limits.loosenedTo(h.limits), h.lastMs, h.lastID
		c.through, c.floor, c.unsaved = min(h.through, o.End), h.first, h.through > o.End || x.limits.ofLog() != h.limits
		c.tighten = true // the index that wrote it may not have counted subjects
		if o.Start > h.through {
			x.lastID = "" // later records were there
		}
	}
	// A chunk's content from T on comes from an incomplete checkpoint, or describes records that the log has lost.
	for n, value := range c.chunks {
		if from := c.through - record.Offset(n*chunkOffsets); from < chunkOffsets {
			if k, _ := decodeChunk(value); k.next(int(max(from, 0)), true) < chunkOffsets {
				c.dirty[n] = struct{}{}
			}
		}
	}
	c.restoreGaps()
	x.restoreRollups()
	x.blockCache.begin = x.end
	x.beginEvictions()
	x.resume()
	return nil
}

// resume does the work that was deferred until the rebuild reaches its checkpoint.
func (x *Index) resume() {
	c := &x.saved
	if x.end < c.through {
		return
	}
	if c.chunks != nil {
		c.chunks, c.current = nil, nil
	}
	if c.tighten {
		c.tighten = false
		x.tighten()
	}
}

// removed reports whether the rows have an offset below T as removed.
func (c *checkpoint) removed(o record.Offset) bool {
	if o < c.floor || c.loadedGaps.have(int64(o/chunkOffsets)) {
		return true
	}
	k := c.chunk(int64(o / chunkOffsets))
	return k != nil && k.has(int(o%chunkOffsets))
}

func (c *checkpoint) chunk(n int64) *chunk {
	if c.current == nil || c.number != n {
		value, ok := c.chunks[n]
		if !ok {
			return nil
		}
		c.current, _ = decodeChunk(value) // restore has checked it
		c.number = n
	}
	return c.current
}

// touch notes that the chunk of an offset has changed.
func (c *checkpoint) touch(o record.Offset) {
	if n := int64(o / chunkOffsets); n+1 != c.touched {
		c.dirty[n], c.touched = struct{}{}, n+1
	}
}

// passed notes offsets without records. They count as removed, since another replica's log may not be compacted as far.
func (c *checkpoint) passed(from, to record.Offset, storesGaps bool) {
	whole := gap{int64((from-1)/chunkOffsets) + 1, int64(to / chunkOffsets)}
	many := whole.to-whole.from > max(1, int64(maxPlainRows-len(c.stored)-len(c.dirty)))
	if covered := whole.from < whole.to && c.gaps.cover(whole); covered || many && (storesGaps || len(c.storedGaps) > 0) {
		c.gaps, c.hasGaps = c.gaps.with(whole), c.hasGaps || !covered
		c.passedPlainly(from, record.Offset(whole.from*chunkOffsets))
		from = record.Offset(whole.to * chunkOffsets)
	}
	c.passedPlainly(from, to)
}

func (c *checkpoint) passedPlainly(from, to record.Offset) {
	for from < to {
		base := from - from%chunkOffsets
		end := base + min(to-base, chunkOffsets)
		k := c.chunk(int64(base / chunkOffsets))
		noted := k != nil && end <= c.through && k.next(int(from-base), false) >= int(end-base)
		if !noted && !c.gaps.have(int64(base/chunkOffsets)) {
			c.touch(from)
			c.hasGaps = true
		}
		from = end
	}
}

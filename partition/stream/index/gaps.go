package index

// A checkpoint has a row for each chunk that lacks records. A copied log may skip any number of offsets, so once there are many such
// rows, the whole chunks of a gap share one:
//
//	records at 5 and at 2^40   →   chunk 0, the gap of chunks 1 to 2^25 - 1, chunk 2^25
//
// A chunk in a gap has no records, whatever a row of its own says.

import (
	"maps"
	"slices"
	"sort"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// maxPlainRows is how many rows of chunks a checkpoint may get before gaps have rows of their own.
const maxPlainRows = 1024

// gap is the chunks [from, to).
type gap struct{ from, to int64 }

// gaps are ascending, and do not overlap.
type gaps []gap

// endingAfter returns the index of the first gap that has chunk n or a later one.
func (g gaps) endingAfter(n int64) int {
	return sort.Search(len(g), func(i int) bool { return g[i].to > n })
}

func (g gaps) cover(other gap) bool {
	i := g.endingAfter(other.from)
	return i < len(g) && g[i].from <= other.from && other.to <= g[i].to
}

func (g gaps) have(n int64) bool { return g.cover(gap{n, n + 1}) }

// with merges a gap with those that it overlaps.
func (g gaps) with(added gap) gaps {
	i := g.endingAfter(added.from)
	j := i
	for ; j < len(g) && g[j].from < added.to; j++ {
		added = gap{min(added.from, g[j].from), max(added.to, g[j].to)}
	}
	return slices.Replace(g, i, j, added)
}

// count returns how many of the offsets [from, to) lie in gaps.
func (g gaps) count(from, to record.Offset) (n int64) {
	for _, one := range g {
		n += max(min(int64(to), one.to*chunkOffsets)-max(int64(from), one.from*chunkOffsets), 0)
	}
	return n
}

// SetStoresGaps changes Options.StoresGaps.
func (x *Index) SetStoresGaps(on bool) { x.options.StoresGaps = on }

// restoreGaps takes the stored gaps. As with chunks, what they say from T on is void.
func (c *checkpoint) restoreGaps() {
	last := int64(c.through / chunkOffsets)
	for _, from := range slices.Sorted(maps.Keys(c.storedGaps)) {
		to := c.storedGaps[from]
		if c.loadedGaps = c.loadedGaps.with(gap{from, to}); from < last {
			c.gaps = c.gaps.with(gap{from, min(to, last)})
		}
	}
	if c.loadedGaps.have(last) && c.through%chunkOffsets > 0 {
		c.dirty[last] = struct{}{}
	}
}

// gapChanges returns the rows of gaps that must precede the head, and those that only the new head makes needless.
func (c *checkpoint) gapChanges(lowest int64) (before, after []state.StateRow) {
	for _, g := range c.gaps {
		if to, stored := c.storedGaps[g.from]; to != g.to && (stored || g.to > lowest) {
			c.storedGaps[g.from] = g.to
			before = append(before, g.row())
		}
	}
	c.gaps = slices.Delete(c.gaps, 0, c.gaps.endingAfter(lowest))
	for _, from := range slices.Sorted(maps.Keys(c.storedGaps)) {
		if i := c.gaps.endingAfter(from); i < len(c.gaps) && c.gaps[i].from == from {
			continue
		}
		if removal := (state.StateRow{Key: gapKey(from)}); c.storedGaps[from] <= lowest {
			after = append(after, removal)
		} else {
			before = append(before, removal)
		}
		delete(c.storedGaps, from)
	}
	return before, after
}

// BlockBytes is about the memory that a block takes, even with one record.
const BlockBytes = 768

// GapBytes returns the memory that an index with an end needs for a record at an offset, because that skips to another block.
func GapBytes(end, next record.Offset) int {
	if next > end && next/blockOffsets > (end-1)/blockOffsets {
		return BlockBytes
	}
	return 0
}

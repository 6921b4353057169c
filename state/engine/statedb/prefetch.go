package statedb

import "github.com/millstream-io/millstream/state"

// In a large cache, finding a row waits for main memory twice: for its slot, and for the row. The processor overlaps such waits only
// within a tight loop. So loops over many rows first touch the next few.

const (
	prefetchedRows       = 64
	leastPrefetchedSlots = 1 << 16 // a smaller cache fits into the processor's
)

func (c *rowCache) isPrefetchDue(at int) bool {
	return at%prefetchedRows == 0 && len(c.index.slots) >= leastPrefetchedSlots
}

// prefetch is called for each position of a loop over hashes.
func (c *rowCache) prefetch(hashes []uint32, at int) {
	if !c.isPrefetchDue(at) {
		return
	}
	hashes = hashes[at:min(at+prefetchedRows, len(hashes))]
	var sum uint32
	for _, hash := range hashes {
		sum += c.index.slots[c.index.home(hash)].hash
	}
	for _, hash := range hashes {
		if slot := c.index.first(hash); slot >= 0 {
			sum += uint32(len(c.rowAt(c.index.slots[slot].place)))
		}
	}
	c.prefetched = sum
}

// prefetchRows is prefetch for a loop over rows.
func (c *rowCache) prefetchRows(rows []state.StateRow, at int) {
	if !c.isPrefetchDue(at) {
		return
	}
	hashes := make([]uint32, 0, prefetchedRows)
	for _, r := range rows[at:min(at+prefetchedRows, len(rows))] {
		hashes = append(hashes, c.hash(r.Key))
	}
	c.prefetch(hashes, 0)
}

package statedb

import "github.com/millstream-io/millstream/state"

// In a large cache, finding a row waits for main memory twice: for its slot, and for the row. A CPU overlaps such waits only
// within a tight loop. So loops over many rows first touch the next few.

const (
	prefetchedRows       = 64
	leastPrefetchedSlots = 1 << 16 // a smaller cache fits into that of the CPU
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
	// Probing mispredicts branches, which would discard the loads of rows that are under way. So those get a loop of their own.
	places := make([]cachePlace, 0, prefetchedRows)
	for _, hash := range hashes {
		if slot := c.index.first(hash); slot >= 0 {
			places = append(places, c.index.slots[slot].place)
		}
	}
	for _, place := range places {
		r := c.rowAt(place)
		sum += uint32(r[len(r)-1]) // the row may reach into the next cache line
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

// Prefetch brings the cached rows of some keys into the CPU's cache, for calls of Get that follow soon. It reads no disk. It returns
// false if the cache is too small to gain from that.
func (d *DB) Prefetch(keys [][]byte) bool {
	d.versions.mu.Lock()
	defer d.versions.mu.Unlock()
	c := d.versions.cache
	if !c.isPrefetchDue(0) {
		return false
	}
	hashes := make([]uint32, 0, prefetchedRows)
	for _, key := range keys[:min(len(keys), prefetchedRows)] {
		hashes = append(hashes, c.hash(key))
	}
	c.prefetch(hashes, 0)
	return true
}

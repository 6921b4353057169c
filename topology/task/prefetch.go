package task

// With large state, finding a row waits for main memory several times: for a slot of each index, and for the row. A CPU overlaps such
// waits only within a tight loop. So a task looks at the keys of its next records, and touches their rows before it needs them.
//
// That helps only for a store whose keys are those of the records, as in an aggregate after a repartition, or an actor's state. The
// task finds those stores by a probe: it watches which of them one record reads under its own key.
//
//	record 0        probe: store 1 is read under the record's key; touch its rows for records 1 to 32
//	records 1…31    their rows are in the CPU's cache
//	record 32       the next probe
//
// Prefetching changes no row and reads no disk, so a wrong guess costs only time.

import (
	"bytes"
	"slices"

	"github.com/millstream-io/millstream/state"
)

const (
	prefetchedKeys = 32
	// maxPrefetchedKeyBytes bounds the scratch memory. A longer key is cut, and so prefetches nothing.
	maxPrefetchedKeyBytes = 128
	// recordsBetweenFailedProbes keeps the cost low for tasks that gain nothing.
	recordsBetweenFailedProbes = 1024
)

// rowPrefetcher is a database with a cache in memory. Prefetch returns false if that is too small to gain from it.
type rowPrefetcher interface {
	Prefetch(keys [][]byte) bool
}

// prefetcher is the state of prefetching for all stores of a task.
type prefetcher struct {
	probedKey []byte       // of the record that is being probed, or nil
	keyed     []*storeRows // the stores that it has read under that key

	// Scratch.
	recordKeys, rowKeys [][]byte
	rowKeyBytes         []byte
	hashes              []uint32
	touched             uint32 // only written, so that the compiler keeps the loads
}

// noteRead is called for each read of a row.
func (p *prefetcher) noteRead(r *storeRows, key []byte) {
	if p.probedKey != nil && bytes.Equal(key, p.probedKey) && !slices.Contains(p.keyed, r) {
		p.keyed = append(p.keyed, r)
	}
}

// processAndPrefetch is processRecord with a probe, if one is due.
func (c *Core) processAndPrefetch(in *inputPartition) error {
	if in.untilProbe--; in.untilProbe > 0 || c.stores.dirty == nil {
		return c.processRecord(in)
	}
	p := &c.stores.prefetcher
	p.probedKey, p.keyed = in.head.Key, p.keyed[:0]
	err := c.processRecord(in)
	p.probedKey, in.untilProbe = nil, recordsBetweenFailedProbes
	if err != nil || len(p.keyed) == 0 {
		return err
	}
	p.recordKeys = in.reader.PeekKeys(p.recordKeys[:0], prefetchedKeys)
	for _, r := range p.keyed {
		if p.prefetch(r) {
			in.untilProbe = len(p.recordKeys) + 1
		}
	}
	clear(p.recordKeys) // they would keep the batch alive
	return nil
}

// prefetch touches the rows of recordKeys in a store, and reports whether that was worthwhile.
func (p *prefetcher) prefetch(r *storeRows) bool {
	db, ok := r.in.db(r.plan).(rowPrefetcher)
	if !ok {
		return false
	}
	p.rowKeys, p.rowKeyBytes = p.rowKeys[:0], p.rowKeyBytes[:0]
	for _, key := range p.recordKeys {
		from := len(p.rowKeyBytes)
		p.rowKeyBytes = state.RowKey(p.rowKeyBytes, r.plan.Number, key[:min(len(key), maxPrefetchedKeyBytes)])
		p.rowKeys = append(p.rowKeys, p.rowKeyBytes[from:])
	}
	if !db.Prefetch(p.rowKeys) {
		return false
	}
	p.hashes = p.hashes[:0]
	for _, key := range p.rowKeys {
		p.hashes = append(p.hashes, hashOf(key))
	}
	p.touched = r.in.dirty.active.touch(p.hashes)
	if frozen := r.in.dirty.frozen; frozen != nil {
		p.touched += frozen.touch(p.hashes)
	}
	return true
}

// touch loads the first slot for each hash, and then the rows that those slots name.
func (l *layer) touch(hashes []uint32) (sum uint32) {
	if l.empty() {
		return 0
	}
	slots, mask := l.index.slots, uint32(len(l.index.slots)-1)
	for _, hash := range hashes {
		sum += slots[hash&mask].hash
	}
	for _, hash := range hashes {
		if s := slots[hash&mask]; s.at != 0 && s.hash == hash {
			sum += uint32(l.rows[s.at-1].key[0])
		}
	}
	return sum
}

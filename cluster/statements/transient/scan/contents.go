package scan

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine/statedb"
)

// A key of the database is the number of a table's contents, one of these bytes, and an id. Deleted keys are apart, so that scans do not
// pass them.
const (
	liveEntries = iota
	deletedEntries

	prefixBytes = 8 + 1
)

// contents describes the entries of an index. Its slices are by partition, and shared with readers: a change begins with clone.
type contents struct {
	summary
	db     *database // nil: there are none
	number uint64

	extents []extent // what the entries reflect
	// targets are the ends of one moment. Only entries that have reached them are read, or a query could see half a transaction.
	targets []broker.OffsetAnswer
	// tombstones is Removals.Tombstones of the last target that was reached. While it stays, no unread tombstone is removed.
	tombstones []uint64

	counts    [2]int64 // of live and deleted entries
	bytes     int64
	highest   string // no entry has a later id, so rising keys are written without a read
	deletions int64  // of live entries, which a scan may still have to step over
	trimmed   bool   // some entries may be before their partition's start
	expired   bool   // the topic may have dropped tombstones that still have entries
}

func (c *contents) key(kind byte, id string) []byte {
	return append(append(binary.BigEndian.AppendUint64(make([]byte, 0, prefixBytes+len(id)), c.number), kind), id...)
}

func (c contents) clone() contents {
	c.keyless, c.extents, c.latest = slices.Clone(c.keyless), slices.Clone(c.extents), slices.Clone(c.latest)
	c.targets, c.tombstones = slices.Clone(c.targets), slices.Clone(c.tombstones)
	return c
}

// count adds an entry to the totals, or with the sign -1 takes it away.
func (c *contents) count(r state.StateRow, sign int64) {
	c.counts[r.Key[prefixBytes-1]] += sign
	c.bytes += sign * int64(rowOverhead+len(r.Key)+len(r.Value))
}

// complete reports whether the entries have reached their targets.
func (c *contents) complete() bool {
	return slices.EqualFunc(c.extents, c.targets, func(e extent, t broker.OffsetAnswer) bool { return e.end >= t.Offset })
}

// progress is the fraction of a partition that was applied.
func (c *contents) progress(p record.Partition) float64 {
	e := c.extents[p]
	return float64(e.end-e.start) / float64(max(c.targets[p].Offset-e.start, 1))
}

// covers reports whether the entries are at least as new as b.
func (c *contents) covers(b bounds) bool {
	for p, end := range b.ends {
		if p >= len(c.extents) || c.extents[p].end < end.Offset || c.extents[p].start < b.starts[p].Offset {
			return false
		}
	}
	return true
}

// sameLog reports whether no erasure and no change of leader lies between the targets and b.
func (c *contents) sameLog(b bounds) bool {
	for p, t := range c.targets {
		if end := b.ends[p]; end.Epoch != t.Epoch || end.Removals.LastErasure != t.Removals.LastErasure {
			return false
		}
	}
	return true
}

// aimedAt returns the contents with starts and targets that are no earlier than b.
func (c contents) aimedAt(b bounds) contents {
	c = c.clone()
	for p, end := range b.ends {
		start := b.starts[p].Offset
		if p == len(c.extents) {
			c.keyless, c.extents = append(c.keyless, keyless{}), append(c.extents, extent{start, start})
			c.targets, c.tombstones = append(c.targets, end), append(c.tombstones, end.Removals.Tombstones)
		}
		if c.trim(p, start); end.Offset > c.targets[p].Offset {
			c.targets[p] = end
		}
	}
	return c
}

func (c *contents) trim(p int, start record.Offset) {
	if e := &c.extents[p]; start > e.start {
		e.start, e.end, c.trimmed = start, max(e.end, start), true
	}
}

// advance notes that a partition was read up to an offset.
func (c *contents) advance(p int, next record.Offset) {
	if c.extents[p].end = max(c.extents[p].end, next); next >= c.targets[p].Offset {
		now := c.targets[p].Removals.Tombstones
		c.tombstones[p], c.expired = now, c.expired || now != c.tombstones[p]
	}
}

// outlivesLog reports whether the summary rests on records that a node without this index could no longer read.
func (c *contents) outlivesLog() bool {
	for p, e := range c.extents {
		if c.dependsOn(p, e.start) {
			return true
		}
	}
	return false
}

// snapshot is the entries of an index at one moment.
type snapshot struct {
	statedb.Snapshot
	contents
	index *index
}

func (s *snapshot) release() {
	s.Release()
	s.db.readers.Add(-1)
}

// rowOverhead is about what a row takes beside its key and value, in memory or on disk.
const rowOverhead = 48

// page is a copy of consecutive rows of a database.
type page struct {
	rows   []state.StateRow
	buffer []byte
	full   bool // more rows may follow
}

// read replaces the page with about size bytes of the rows that have a prefix, from a key on.
func (p *page) read(s statedb.Snapshot, from, prefix []byte, size int) error {
	p.rows, p.buffer, p.full = p.rows[:0], slices.Grow(p.buffer[:0], size), false
	return s.Range(from, nil, func(key, value []byte) bool {
		at := len(p.buffer)
		if !bytes.HasPrefix(key, prefix) {
			return false
		} else if p.full = at > 0 && at+len(key)+len(value) > size; p.full {
			return false
		}
		p.buffer = append(append(p.buffer, key...), value...)
		p.rows = append(p.rows, state.StateRow{Key: p.buffer[at : at+len(key)], Value: p.buffer[at+len(key):]})
		return true
	})
}

// next is the first key after the page, which must not be empty.
func (p *page) next() []byte { return append(slices.Clone(p.rows[len(p.rows)-1].Key), 0) }

func (p *page) heldBytes() int64 { return int64(cap(p.buffer) + rowOverhead*cap(p.rows)) }

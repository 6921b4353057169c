package queue

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// The first bytes of keys. Those of pages and of chosen offsets continue with a number of four bytes.
const (
	keyConfig   = 'c'
	keyChosen   = 'l'
	keyPage     = 'p'
	keyPosition = 's'
)

const (
	chosenPerRow = 16 << 10
	maxPages     = 1 << 17 // more than the limits of a queue can fill
)

// unsaved tracks the unsaved changes other than pages.
type unsaved struct {
	config, chosen bool
	chosenRows     int       // that exist
	positions      positions // as their row has them
}

// positions is the row that changes with every delivery.
type positions struct {
	cursor, delivered, floor record.Offset
	sequence, floorSequence  uint64
	givenUp                  int64
	losses                   Losses
	missed                   Missed
	backlog                  record.Offset
}

func (q *Queue) positions() positions {
	p := positions{
		cursor: q.cursor, delivered: q.delivered.Next, floor: q.floor.Next, sequence: q.delivered.Sequence, floorSequence: q.floor.Sequence,
		givenUp: q.givenUp,
	}
	if q.storesMissed || q.Shared() {
		p.losses = q.losses
	}
	if q.storesMissed {
		p.missed, p.backlog = q.missed, q.backlog
	}
	return p
}

// Dirty reports whether Changes may return rows.
func (q *Queue) Dirty() bool {
	return !q.cfg.Transient && (q.unsaved.config || q.unsaved.chosen || len(q.pageTable.dirty) > 0 || q.unsaved.positions != q.positions())
}

// Changes returns the rows that have changed since the last call; none for a transient queue. They must be saved atomically, and
// after those of the calls before. A key has at most 5 bytes, a value at most 288 KiB. The caller owns them.
func (q *Queue) Changes() (rows []state.StateRow) {
	if !q.Dirty() {
		return nil
	}
	u := &q.unsaved
	if u.config {
		rows = append(rows, state.StateRow{Key: []byte{keyConfig}, Value: q.encodeConfig()})
	}
	if p := q.positions(); u.config || p != u.positions {
		rows = append(rows, state.StateRow{Key: []byte{keyPosition}, Value: p.encode()})
	}
	if u.chosen {
		n := 0
		for chosen := range slices.Chunk(q.begin.Chosen, chosenPerRow) {
			rows = append(rows, state.StateRow{Key: numbered(keyChosen, n), Value: encodeChosen(chosen)})
			n++
		}
		for gone := n; gone < u.chosenRows; gone++ {
			rows = append(rows, state.StateRow{Key: numbered(keyChosen, gone)})
		}
		u.chosenRows = n
	}
	for _, id := range q.pageTable.dirty {
		s := &q.pageTable.slots[id]
		if s.page != nil {
			rows = append(rows, state.StateRow{Key: numbered(keyPage, id), Value: s.page.encode()})
		} else if s.saved {
			rows = append(rows, state.StateRow{Key: numbered(keyPage, id)})
		}
		s.dirty, s.saved = false, s.page != nil
	}
	q.pageTable.dirty = q.pageTable.dirty[:0]
	u.config, u.chosen, u.positions = false, false, q.positions()
	return rows
}

// Erase returns, in place of Changes, the changes that delete all rows of the queue. The queue is not used afterwards.
func (q *Queue) Erase() []state.StateRow {
	if q.cfg.Transient {
		return nil
	}
	rows := []state.StateRow{{Key: []byte{keyConfig}}, {Key: []byte{keyPosition}}}
	for n := range q.unsaved.chosenRows {
		rows = append(rows, state.StateRow{Key: numbered(keyChosen, n)})
	}
	for id, s := range q.pageTable.slots {
		if s.saved {
			rows = append(rows, state.StateRow{Key: numbered(keyPage, id)})
		}
	}
	return rows
}

func numbered(kind byte, n int) []byte { return binary.BigEndian.AppendUint32([]byte{kind}, uint32(n)) }

// Restore rebuilds a queue from its rows, in any order, and does not retain their bytes. source is called once, with the queue's
// settings. Records that were out stay out until they are due, without a holder; those of an unindexed queue are available at once.
// Errors: fault.CorruptRecord, fault.UnsupportedVersion.
func Restore(now time.Time, rows []state.StateRow, source func(Config) Source) (*Queue, error) {
	q := blank(Config{}, nil)
	rows = slices.SortedFunc(slices.Values(rows), func(a, b state.StateRow) int { return slices.Compare(a.Key, b.Key) })
	if len(rows) < 2 || string(rows[0].Key) != string(keyConfig) || string(rows[len(rows)-1].Key) != string(keyPosition) {
		return nil, corrupt("its settings or its offsets are missing")
	}
	for i, row := range rows {
		if i > 0 && slices.Equal(row.Key, rows[i-1].Key) {
			return nil, corrupt("it has the row %q twice", row.Key)
		}
		if err := q.decodeRow(row); err != nil {
			return nil, err
		}
	}
	if err := q.assemble(); err != nil {
		return nil, err
	}
	q.src, q.inherited = source(q.cfg), true
	q.CountUnobserved(now)
	q.Resync(now)
	if q.Unindexed() {
		q.unlockAll(now)
	}
	return q, nil
}

// StoredUnindexed reports whether rows are those of an unindexed queue. It leaves errors to Restore.
func StoredUnindexed(rows []state.StateRow) bool {
	var q Queue
	i := slices.IndexFunc(rows, func(row state.StateRow) bool { return string(row.Key) == string(keyConfig) })
	return i >= 0 && q.decodeRow(rows[i]) == nil && q.Unindexed()
}

// assemble puts decoded pages in order, and checks that the rows fit each other.
func (q *Queue) assemble() error {
	for id, s := range slices.Backward(q.pageTable.slots) {
		if s.page == nil {
			q.pageTable.free = append(q.pageTable.free, id)
		}
	}
	var offsets []record.Offset
	for _, l := range q.ledgers() {
		slices.SortFunc(l.pages, func(a, b *page) int { return cmp.Compare(a.notes[0].offset, b.notes[0].offset) })
		last := record.Offset(-1)
		for _, n := range l.notes() {
			if n.offset <= last || n.offset >= q.cursor || !q.fits(l, n) {
				return corrupt("its note of offset %d does not fit the rest", n.offset)
			}
			last, offsets = n.offset, append(offsets, n.offset)
			q.tally(n, 1)
			q.stage(n, n.state)
		}
	}
	slices.Sort(offsets)
	if n := len(offsets); len(slices.Compact(offsets)) != n {
		return corrupt("it has two notes of one record")
	}
	if n := len(q.begin.Chosen); n > 0 && q.begin.Chosen[n-1] >= q.begin.From {
		return corrupt("its first records do not fit its start")
	}
	return nil
}

func (q *Queue) fits(l *ledger, n *note) bool {
	switch l {
	case &q.plain:
		return n.state == ready || n.count > 0 && (n.state == held || n.state == waiting)
	case &q.delayed:
		return n.count == 0 && (n.state == waiting || n.state == ready)
	case &q.dying:
		return n.count > 0 && n.state == dying
	}
	return n.state == kept
}

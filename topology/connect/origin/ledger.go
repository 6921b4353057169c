package origin

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// The ledger keeps the rows of one attempt in step with its records. A source offset row says what need not be read
// again, and a span row says where in a topic the records after that offset begin. For example, with the source
// partition app.log and a topic orders of one partition:
//
//	call                                Rows then returns
//	Begin at the end offset 120         span of orders from [120]
//	Wrote up to 123, Move 100 to 103    position of app.log at 103, span of orders from [123]
//	Close                               a tombstone for the span
//
// A crash may keep any prefix of the rows, so their order matters:
//
//   - A source offset precedes the span that passes its records. With the offset 103 and a span from 120, the next
//     attempt only reads three records in vain. With the offset 100 and a span from 123, it would write them again.
//   - The tombstone of a source partition that is gone follows the spans. Without a stored offset, all its records in a
//     span count as written, and would hide those of a new source partition with that name.
//
// The ledger also inherits debts from the Recovery. If an earlier attempt has written app.log up to 103 and the stored
// offset is 100, its spans must outlive another crash until app.log reaches 103. They are deleted when the last of
// their source partitions has caught up.

// Moves holds the source offsets that some records have reached, by source partition. The zero value is empty.
type Moves struct {
	at, gone map[string]connect.Position
}

// Add records the newest offset of a source partition that has not Ended in m.
func (m *Moves) Add(p connect.Position) {
	if m.at == nil {
		m.at = map[string]connect.Position{}
		m.gone = map[string]connect.Position{}
	}
	if p.Gone {
		m.gone[p.Where] = p
	} else {
		m.at[p.Where] = p
	}
}

// Ended reports whether a source partition is gone. A new partition of that name must wait until a row is written, because its
// offsets could be mistaken for the old one's.
func (m *Moves) Ended(where string) bool {
	_, ok := m.gone[where]
	return ok
}

// Len returns the number of source offsets.
func (m *Moves) Len() int { return len(m.at) + len(m.gone) }

// Ledger decides which rows a task attempt has to write. The caller reports records once they are durable, and requests rows when
// no record is in flight.
type Ledger struct {
	self  Attempt
	moves Moves
	saved map[string]connect.Position // by this task attempt
	spans map[string]*ownSpan

	debts  map[string][]debt // by source partition
	former map[Attempt]*formerAttempt
}

// ownSpan is a span of this task attempt.
type ownSpan struct {
	Span
	changed bool // since its row was written
	used    bool // since Begin or the last Rest
	dropped bool // the next Rows deletes it
}

// debt records that the spans of an earlier task attempt are needed until a source partition reaches an offset.
type debt struct {
	attempt Attempt
	until   connect.Mark
}

// formerAttempt is an earlier task attempt whose spans are still needed.
type formerAttempt struct {
	wheres int      // the source partitions with a debt to it
	topics []string // of its spans
}

func newLedger(self Attempt) *Ledger {
	return &Ledger{
		self: self, saved: map[string]connect.Position{}, spans: map[string]*ownSpan{},
		debts: map[string][]debt{}, former: map[Attempt]*formerAttempt{},
	}
}

// Knows reports whether records may be written to a topic with this ID and partition count. If not, call Begin and write the
// Rows.
func (l *Ledger) Knows(topic, id string, partitions int) bool {
	s := l.spans[topic]
	return s != nil && !s.dropped && s.ID == id && len(s.From) == partitions
}

// Begin starts a span at the current, or earlier, end offsets of a topic's partitions.
func (l *Ledger) Begin(topic string, s Span) { l.spans[topic] = &ownSpan{Span: s, changed: true} }

// Wrote records that a batch is durable in a topic that the Ledger Knows, and the batch's end offset.
func (l *Ledger) Wrote(topic string, p record.Partition, end record.Offset) {
	s := l.spans[topic]
	s.From[p] = max(s.From[p], end)
	s.changed = true
	s.used = true
}

// Rest drops the spans of topics that were idle since their Begin or the last call, and returns the other topics, sorted. Calling
// Begin for those again keeps the records of other producers out of the next recovery.
func (l *Ledger) Rest() (inUse []string) {
	for _, topic := range slices.Sorted(maps.Keys(l.spans)) {
		if s := l.spans[topic]; s.used {
			s.used = false
			inUse = append(inUse, topic)
		} else {
			s.dropped = true
		}
	}
	return inUse
}

// Close drops all spans. The task attempt writes no more records.
func (l *Ledger) Close() {
	for _, s := range l.spans {
		s.dropped = true
	}
}

// Clashes reports whether the Rows must be written before the records of m, because one of their source partitions has Ended.
func (l *Ledger) Clashes(m *Moves) bool {
	for where := range l.moves.gone {
		if _, ok := m.at[where]; ok {
			return true
		}
	}
	return false
}

// Move records that all records of m are durable, or need not be written.
func (l *Ledger) Move(m *Moves) {
	for _, p := range m.at {
		l.moves.Add(p)
	}
	for _, p := range m.gone {
		l.moves.Add(p)
	}
}

// Rows returns the changed rows, and the offsets to acknowledge to the source once the rows are durable. A task attempt that
// cannot write them must end.
func (l *Ledger) Rows() (rows []Row, acked []connect.Position) {
	var tombstones []Row // they are written last
	for _, where := range slices.Sorted(maps.Keys(l.moves.at)) {
		p := l.moves.at[where]
		if l.saved[where] != p {
			l.saved[where] = p
			rows = append(rows, PositionRow(p))
		}
		if !l.moves.Ended(where) { // otherwise its end is acknowledged below
			acked = append(acked, p)
			tombstones = l.repay(tombstones, p)
		}
	}
	// Spans are moved only after the source offsets are written, and a source offset is deleted only after the spans.
	for _, topic := range slices.Sorted(maps.Keys(l.spans)) {
		switch s, o := l.spans[topic], (attemptKey{l.self, topic}); {
		case s.dropped:
			delete(l.spans, topic)
			rows = append(rows, Row{Key: o.key(kindSpan)})
		case s.changed:
			s.changed = false
			rows = append(rows, spanRow(o, s.Span))
		}
	}
	for _, where := range slices.Sorted(maps.Keys(l.moves.gone)) {
		p := l.moves.gone[where]
		delete(l.saved, where)
		acked = append(acked, p)
		tombstones = append(l.repay(tombstones, p), PositionRow(p))
	}
	l.moves = Moves{}
	return append(rows, tombstones...), acked
}

// repay appends the rows that delete the state of earlier task attempts that is not needed any more at p.
func (l *Ledger) repay(rows []Row, p connect.Position) []Row {
	var left []debt
	for _, d := range l.debts[p.Where] {
		if catchingUp := !p.Gone && p.At.Compare(d.until) < 0; catchingUp {
			left = append(left, d)
			continue
		}
		rows = append(rows, Row{Key: attemptKey{d.attempt, p.Where}.key(kindAhead)})
		f := l.former[d.attempt]
		f.wheres--
		if f.wheres == 0 {
			for _, topic := range f.topics {
				rows = append(rows, Row{Key: attemptKey{d.attempt, topic}.key(kindSpan)})
			}
			delete(l.former, d.attempt)
		}
	}
	l.debts[p.Where] = left
	if left == nil {
		delete(l.debts, p.Where)
	}
	return rows
}

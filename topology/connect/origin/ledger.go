package origin

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Moves holds the source offsets that some records have reached, by source partition. The zero value is empty.
type Moves struct {
	at, gone map[string]connect.Position
}

// Add records the newest offset of a source partition that has not Ended in m.
func (m *Moves) Add(p connect.Position) {
	if m.at == nil {
		m.at, m.gone = map[string]connect.Position{}, map[string]connect.Position{}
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
	spans map[string]*own

	behind map[string][]debt // by source partition
	former map[Attempt]*former
}

// own is a span of this task attempt.
type own struct {
	Span
	changed, used, dropped bool
}

// debt records that the spans of an earlier task attempt are needed until a source partition reaches an offset.
type debt struct {
	attempt Attempt
	until   connect.Mark
}

type former struct {
	wheres int
	topics []string
}

func newLedger(self Attempt) *Ledger {
	return &Ledger{
		self: self, saved: map[string]connect.Position{}, spans: map[string]*own{}, behind: map[string][]debt{}, former: map[Attempt]*former{},
	}
}

// Knows reports whether records may be written to a topic with this ID and partition count. If not, call Begin and write the
// Rows.
func (l *Ledger) Knows(topic, id string, partitions int) bool {
	s := l.spans[topic]
	return s != nil && !s.dropped && s.ID == id && len(s.From) == partitions
}

// Begin starts a span at the current, or earlier, end offsets of a topic's partitions.
func (l *Ledger) Begin(topic string, s Span) { l.spans[topic] = &own{Span: s, changed: true} }

// Wrote records that a batch is durable in a topic that the Ledger Knows, and the batch's end offset.
func (l *Ledger) Wrote(topic string, p record.Partition, end record.Offset) {
	s := l.spans[topic]
	s.From[p], s.changed, s.used = max(s.From[p], end), true, true
}

// Rest drops the spans of topics that were idle since their Begin or the last call, and returns the other topics, sorted. Calling
// Begin for those again keeps the records of other producers out of the next recovery.
func (l *Ledger) Rest() (inUse []string) {
	for _, topic := range slices.Sorted(maps.Keys(l.spans)) {
		if s := l.spans[topic]; s.used {
			s.used, inUse = false, append(inUse, topic)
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
	var passed []Row
	for _, where := range slices.Sorted(maps.Keys(l.moves.at)) {
		p := l.moves.at[where]
		if l.saved[where] != p {
			l.saved[where], rows = p, append(rows, PositionRow(p))
		}
		if !l.moves.Ended(where) {
			acked, passed = append(acked, p), l.pass(passed, p)
		}
	}
	// Spans are moved only after the source offsets are written, and a source offset is deleted only after the spans.
	for _, topic := range slices.Sorted(maps.Keys(l.spans)) {
		switch s, o := l.spans[topic], (of{l.self, topic}); {
		case s.dropped:
			delete(l.spans, topic)
			rows = append(rows, Row{Key: o.key(kindSpan)})
		case s.changed:
			s.changed, rows = false, append(rows, spanRow(o, s.Span))
		}
	}
	for _, where := range slices.Sorted(maps.Keys(l.moves.gone)) {
		p := l.moves.gone[where]
		delete(l.saved, where)
		acked, passed = append(acked, p), append(l.pass(passed, p), PositionRow(p))
	}
	l.moves = Moves{}
	return append(rows, passed...), acked
}

// pass appends the rows that delete the state of earlier task attempts that is not needed any more at p.
func (l *Ledger) pass(rows []Row, p connect.Position) []Row {
	var left []debt
	for _, d := range l.behind[p.Where] {
		if !p.Gone && p.At.Compare(d.until) < 0 {
			left = append(left, d)
			continue
		}
		rows = append(rows, Row{Key: of{d.attempt, p.Where}.key(kindAhead)})
		f := l.former[d.attempt]
		f.wheres--
		if f.wheres == 0 {
			for _, topic := range f.topics {
				rows = append(rows, Row{Key: of{d.attempt, topic}.key(kindSpan)})
			}
			delete(l.former, d.attempt)
		}
	}
	l.behind[p.Where] = left
	if left == nil {
		delete(l.behind, p.Where)
	}
	return rows
}

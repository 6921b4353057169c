package origin

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Moves is how far some records have brought their Wheres. The zero value is empty.
type Moves struct {
	at, gone map[string]connect.Position
}

// Add takes the newest position of a Where that has not Ended here.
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

// Ended reports whether a Where is gone. A new sequence of that name has to wait for a row: its marks could be taken for the old one's.
func (m *Moves) Ended(where string) bool {
	_, ok := m.gone[where]
	return ok
}

// Len counts positions.
func (m *Moves) Len() int { return len(m.at) + len(m.gone) }

// Ledger says which rows one life has to write. It is told of records when they are durable, and asked for rows when none is under way.
type Ledger struct {
	self  Life
	moves Moves
	saved map[string]connect.Position // by this life
	spans map[string]*own

	behind map[string][]debt // by Where
	former map[Life]*former
}

// own is a span of this life.
type own struct {
	Span
	changed, used, dropped bool
}

// debt says that the spans of a former life are needed until a Where has come to a mark.
type debt struct {
	life  Life
	until connect.Mark
}

type former struct {
	wheres int
	topics []string
}

func newLedger(self Life) *Ledger {
	return &Ledger{
		self: self, saved: map[string]connect.Position{}, spans: map[string]*own{}, behind: map[string][]debt{}, former: map[Life]*former{},
	}
}

// Knows reports whether records may go to a topic that has this id and so many partitions. If not: Begin, and write the Rows.
func (l *Ledger) Knows(topic, id string, partitions int) bool {
	s := l.spans[topic]
	return s != nil && !s.dropped && s.ID == id && len(s.From) == partitions
}

// Begin says where the partitions of a topic end now, or ended some time ago.
func (l *Ledger) Begin(topic string, s Span) { l.spans[topic] = &own{Span: s, changed: true} }

// Wrote says that a batch is durable in a topic that it Knows, and where that ends.
func (l *Ledger) Wrote(topic string, p record.Partition, end record.Offset) {
	s := l.spans[topic]
	s.From[p], s.changed, s.used = max(s.From[p], end), true, true
}

// Rest drops the spans of topics that got nothing since they began or since the last call, and names the others, ascending. To Begin those
// anew keeps what others write there out of the next recovery.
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

// Close drops all spans: the life writes no more records.
func (l *Ledger) Close() {
	for _, s := range l.spans {
		s.dropped = true
	}
}

// Clashes reports whether the Rows have to be written before the records of m: one is of a Where that has Ended.
func (l *Ledger) Clashes(m *Moves) bool {
	for where := range l.moves.gone {
		if _, ok := m.at[where]; ok {
			return true
		}
	}
	return false
}

// Move says that all records of m are durable, or need not be written.
func (l *Ledger) Move(m *Moves) {
	for _, p := range m.at {
		l.moves.Add(p)
	}
	for _, p := range m.gone {
		l.moves.Add(p)
	}
}

// Rows returns what has changed, and what the source may hear once that is durable. A life that cannot write them has to end.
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
	// Spans move only behind the positions, and a position goes only behind the spans.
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

// pass appends the rows that delete what of former lives is not needed at p any more.
func (l *Ledger) pass(rows []Row, p connect.Position) []Row {
	var left []debt
	for _, d := range l.behind[p.Where] {
		if !p.Gone && p.At.Compare(d.until) < 0 {
			left = append(left, d)
			continue
		}
		rows = append(rows, Row{Key: of{d.life, p.Where}.key(kindAhead)})
		f := l.former[d.life]
		if f.wheres--; f.wheres == 0 {
			for _, topic := range f.topics {
				rows = append(rows, Row{Key: of{d.life, topic}.key(kindSpan)})
			}
			delete(l.former, d.life)
		}
	}
	if l.behind[p.Where] = left; left == nil {
		delete(l.behind, p.Where)
	}
	return rows
}

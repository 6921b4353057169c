package origin

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Recovery finds the records that finished task attempts wrote after the committed source offsets. For each of Trails whose topic
// still has the same ID, the caller fences the attempt, sets To if it is nil, and passes the batches between From and To to See.
type Recovery struct {
	Trails []*Trail

	book *Book
	over func(Attempt) bool
}

// Trail is a span of a finished task attempt.
type Trail struct {
	Attempt Attempt
	Topic   string
	Span
	Compacted bool // the caller sets it

	closed bool // an earlier recovery has recorded which source partitions count
	seen   []record.Offset
	found  []found
}

type found struct {
	where     string
	at        connect.Mark
	partition record.Partition
}

// Recover starts a recovery. The Book must hold the rows as they are once the finished task attempts can write no more.
func (b *Book) Recover(over func(Attempt) bool) *Recovery {
	r := &Recovery{book: b, over: over}
	for _, o := range slices.SortedFunc(maps.Keys(b.spans), of.compare) {
		if s := b.spans[o]; over(o.Attempt) {
			r.Trails = append(r.Trails, &Trail{
				Attempt: o.Attempt, Topic: o.name, Span: s, closed: s.To != nil, seen: make([]record.Offset, len(s.From)),
			})
		}
	}
	return r
}

// See scans a batch from a partition of a trail, and retains none of its bytes. Error: fault.CorruptRecord.
func (r *Recovery) See(t *Trail, p record.Partition, b record.Batch) error {
	if b.BaseOffset() < t.From[p] || b.BaseOffset() >= t.To[p] {
		return nil
	}
	t.seen[p] += record.Offset(b.Count())
	if (Attempt{b.ProducerID(), b.ProducerEpoch()}) != t.Attempt || b.Control() || b.Count() == 0 {
		return nil
	}
	var where string // shared by consecutive records
	for rec, err := range b.Records(0) {
		if err != nil {
			return err
		}
		i := slices.IndexFunc(rec.Headers, func(h record.Header) bool { return h.Key == Header })
		if i < 0 {
			continue
		}
		if at, ok := Parse(rec.Headers[i].Value); ok && r.counts(t, at) {
			if at.Where != where {
				where = at.Where
			}
			t.found = append(t.found, found{where, at.At, p})
		}
	}
	return nil
}

func (r *Recovery) counts(t *Trail, p connect.Position) bool {
	if t.closed && !r.book.ahead[of{t.Attempt, p.Where}] {
		return false
	}
	stored, ok := r.book.Positions[p.Where]
	return !ok || p.At.Compare(stored.At) > 0
}

// Override returns the rows that set source offsets by a user's request. The records of those source partitions are written again
// even if the topics have them.
func (r *Recovery) Override(to []connect.Position) []Row {
	named := map[string]bool{}
	for _, p := range to {
		named[p.Where] = true
	}
	for _, t := range r.Trails {
		t.found = slices.DeleteFunc(t.found, func(f found) bool { return named[f.where] })
	}
	rows := r.close(r.highest())
	for _, p := range to {
		rows = append(rows, PositionRow(p))
	}
	return rows
}

// Finish returns the initial state of a task attempt, which must write the rows first.
func (r *Recovery) Finish(self Attempt) (*Written, *Ledger, []Row) {
	highest := r.highest()
	l := newLedger(self)
	for _, o := range slices.SortedFunc(maps.Keys(highest), of.compare) {
		l.behind[o.name] = append(l.behind[o.name], debt{o.Attempt, highest[o]})
		if l.former[o.Attempt] == nil {
			l.former[o.Attempt] = &former{}
		}
		l.former[o.Attempt].wheres++
	}
	for _, t := range r.Trails {
		if len(t.found) > 0 {
			l.former[t.Attempt].topics = append(l.former[t.Attempt].topics, t.Topic)
		}
	}
	return newWritten(r.Trails), l, r.close(highest)
}

// highest returns the highest offset that each task attempt reached in each source partition.
func (r *Recovery) highest() map[of]connect.Mark {
	highest := map[of]connect.Mark{}
	for _, t := range r.Trails {
		for _, f := range t.found {
			raise(highest, of{t.Attempt, f.where}, f.at)
		}
	}
	return highest
}

func raise[K comparable](marks map[K]connect.Mark, k K, to connect.Mark) {
	if was, ok := marks[k]; !ok || to.Compare(was) > 0 {
		marks[k] = to
	}
}

// close gives each span an end, so that it does not grow as other producers write, and deletes the rows that are no longer
// needed.
func (r *Recovery) close(highest map[of]connect.Mark) (rows []Row) {
	for _, o := range slices.SortedFunc(maps.Keys(highest), of.compare) {
		if !r.book.ahead[o] {
			rows = append(rows, Row{o.key(kindAhead), []byte("{}")})
		}
	}
	for _, t := range r.Trails {
		switch o := (of{t.Attempt, t.Topic}); {
		case len(t.found) == 0:
			rows = append(rows, Row{Key: o.key(kindSpan)})
		case !t.closed:
			narrow := t.Span
			narrow.From = slices.Clone(t.To)
			for _, f := range t.found {
				narrow.From[f.partition] = t.From[f.partition]
			}
			rows = append(rows, spanRow(o, narrow))
		}
	}
	for _, o := range slices.SortedFunc(maps.Keys(r.book.ahead), of.compare) {
		if _, needed := highest[o]; !needed && r.over(o.Attempt) {
			rows = append(rows, Row{Key: o.key(kindAhead)})
		}
	}
	return rows
}

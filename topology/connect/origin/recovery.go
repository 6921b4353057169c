package origin

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Recovery finds what lives that are over have written behind the positions. For each of Trails whose topic is still the same, the caller
// fences the life, sets To where it is nil, and shows the batches between From and To.
type Recovery struct {
	Trails []*Trail

	book *Book
	over func(Life) bool
}

// Trail is a span of a life that is over.
type Trail struct {
	Life  Life
	Topic string
	Span
	Compacted bool // the caller sets it

	closed bool // an earlier recovery has said which Wheres count
	seen   []record.Offset
	found  []found
}

type found struct {
	where     string
	at        connect.Mark
	partition record.Partition
}

// Recover begins with the rows as they are once the lives that are over can write no more of them.
func (b *Book) Recover(over func(Life) bool) *Recovery {
	r := &Recovery{book: b, over: over}
	for _, o := range slices.SortedFunc(maps.Keys(b.spans), of.compare) {
		if s := b.spans[o]; over(o.Life) {
			r.Trails = append(r.Trails, &Trail{Life: o.Life, Topic: o.name, Span: s, closed: s.To != nil, seen: make([]record.Offset, len(s.From))})
		}
	}
	return r
}

// See takes a batch of a partition of a trail, and keeps none of its bytes. Error: fault.CorruptRecord.
func (r *Recovery) See(t *Trail, p record.Partition, b record.Batch) error {
	if b.BaseOffset() < t.From[p] || b.BaseOffset() >= t.To[p] {
		return nil
	}
	t.seen[p] += record.Offset(b.Count())
	if (Life{b.ProducerID(), b.ProducerEpoch()}) != t.Life || b.Control() || b.Count() == 0 {
		return nil
	}
	var where string // shared by the records that follow each other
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
	if t.closed && !r.book.ahead[of{t.Life, p.Where}] {
		return false
	}
	stored, ok := r.book.Positions[p.Where]
	return !ok || p.At.Compare(stored.At) > 0
}

// Override returns the rows that set positions from outside. What is in the topics of those Wheres is written again.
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

// Finish returns what a life begins with. It writes the rows first.
func (r *Recovery) Finish(self Life) (*Written, *Ledger, []Row) {
	highest := r.highest()
	l := newLedger(self)
	for _, o := range slices.SortedFunc(maps.Keys(highest), of.compare) {
		l.behind[o.name] = append(l.behind[o.name], debt{o.Life, highest[o]})
		if l.former[o.Life] == nil {
			l.former[o.Life] = &former{}
		}
		l.former[o.Life].wheres++
	}
	for _, t := range r.Trails {
		if len(t.found) > 0 {
			l.former[t.Life].topics = append(l.former[t.Life].topics, t.Topic)
		}
	}
	return newWritten(r.Trails), l, r.close(highest)
}

// highest is how far each life has come with each Where.
func (r *Recovery) highest() map[of]connect.Mark {
	highest := map[of]connect.Mark{}
	for _, t := range r.Trails {
		for _, f := range t.found {
			raise(highest, of{t.Life, f.where}, f.at)
		}
	}
	return highest
}

func raise[K comparable](marks map[K]connect.Mark, k K, to connect.Mark) {
	if was, ok := marks[k]; !ok || to.Compare(was) > 0 {
		marks[k] = to
	}
}

// close gives each span an end, so that it does not grow with what others write, and deletes what nobody needs any more.
func (r *Recovery) close(highest map[of]connect.Mark) (rows []Row) {
	for _, o := range slices.SortedFunc(maps.Keys(highest), of.compare) {
		if !r.book.ahead[o] {
			rows = append(rows, Row{o.key(kindAhead), []byte("{}")})
		}
	}
	for _, t := range r.Trails {
		switch o := (of{t.Life, t.Topic}); {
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
		if _, needed := highest[o]; !needed && r.over(o.Life) {
			rows = append(rows, Row{Key: o.key(kindAhead)})
		}
	}
	return rows
}

package origin

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// A recovery reads the spans of fenced attempts, and collects their records that lie beyond the stored source offsets.
// It then rewrites those spans so that the next recovery finds the same records, however much the topics have grown.
// For example, producer 7 in epoch 1 has left these rows:
//
//	position/app.log   at 100
//	span/7/1/orders    from [120, 98]
//
// The caller fences it and finds the ends [123, 105]. Partition 0 has its records of app.log with the source offsets
// 101 to 103, and partition 1 only those of other producers. Finish returns a Written with those three offsets, a
// Ledger with a debt until app.log reaches 103, and these rows:
//
//	ahead/7/1/app.log   {}
//	span/7/1/orders     from [120, 105] to [123, 105]
//
// A span with an end is closed, and counts only for the source partitions that have an ahead row. That lets one source
// partition leave a span which others still need. When a user sets app.log back to 50, Override deletes its ahead row,
// so 101 to 103 are written again like the records before them.
//
// A span in which nothing is found is deleted.

// Recovery finds the records that finished task attempts wrote after the committed source offsets. For each of Trails whose topic
// still has the same ID, the caller fences the attempt, sets To if it is nil, and passes the batches between From and To to See.
type Recovery struct {
	Trails []*Trail

	book     *Book
	isFenced func(Attempt) bool
}

// Trail is a span of a finished task attempt.
type Trail struct {
	Attempt Attempt
	Topic   string
	Span
	Compacted bool // the caller sets it

	closed bool            // an earlier recovery has recorded which source partitions count
	seen   []record.Offset // by partition: how many records of any producer were read; fewer than its range means that some were removed
	found  []found
}

type found struct {
	where     string
	at        connect.Mark
	partition record.Partition
}

// Recover starts a recovery. The Book must hold the rows as they are once the finished task attempts can write no more.
func (b *Book) Recover(isFenced func(Attempt) bool) *Recovery {
	r := &Recovery{book: b, isFenced: isFenced}
	for _, o := range slices.SortedFunc(maps.Keys(b.spans), attemptKey.compare) {
		if s := b.spans[o]; isFenced(o.Attempt) {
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
	writer := Attempt{b.ProducerID(), b.ProducerEpoch()}
	if writer != t.Attempt || b.Control() || b.Count() == 0 {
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

// counts reports whether the source will read a trail's record again, and must skip it then.
func (r *Recovery) counts(t *Trail, p connect.Position) bool {
	if t.closed && !r.book.ahead[attemptKey{t.Attempt, p.Where}] {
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
	for _, o := range slices.SortedFunc(maps.Keys(highest), attemptKey.compare) {
		l.debts[o.name] = append(l.debts[o.name], debt{o.Attempt, highest[o]})
		if l.former[o.Attempt] == nil {
			l.former[o.Attempt] = &formerAttempt{}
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
func (r *Recovery) highest() map[attemptKey]connect.Mark {
	highest := map[attemptKey]connect.Mark{}
	for _, t := range r.Trails {
		for _, f := range t.found {
			raise(highest, attemptKey{t.Attempt, f.where}, f.at)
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
func (r *Recovery) close(highest map[attemptKey]connect.Mark) (rows []Row) {
	for _, o := range slices.SortedFunc(maps.Keys(highest), attemptKey.compare) {
		// These rows come first, since a closed span counts for nothing without them.
		if !r.book.ahead[o] {
			rows = append(rows, Row{o.key(kindAhead), []byte("{}")})
		}
	}
	for _, t := range r.Trails {
		switch o := (attemptKey{t.Attempt, t.Topic}); {
		case len(t.found) == 0:
			rows = append(rows, Row{Key: o.key(kindSpan)})
		case !t.closed:
			// A partition without a find gets an empty range, and is not read again.
			narrow := t.Span
			narrow.From = slices.Clone(t.To)
			for _, f := range t.found {
				narrow.From[f.partition] = t.From[f.partition]
			}
			rows = append(rows, spanRow(o, narrow))
		}
	}
	for _, o := range slices.SortedFunc(maps.Keys(r.book.ahead), attemptKey.compare) {
		// The rows of an attempt that is not fenced have not been examined, and stay.
		if _, needed := highest[o]; !needed && r.isFenced(o.Attempt) {
			rows = append(rows, Row{Key: o.key(kindAhead)})
		}
	}
	return rows
}

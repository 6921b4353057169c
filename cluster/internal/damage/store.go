package damage

import (
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Store is the log store as the member's readers see it: damage that a reader meets is measured and
// remembered, and costs the reader no more than what is damaged.
type Store struct {
	state.LogStore
	Damage *Log

	// Elsewhere reports whether a whole replica can take over from a damaged one: a client is sent there then. Nil: never.
	Elsewhere func(record.ReplicaID) bool
}

// Load implements state.LogStore.
func (w *Store) Load(id record.ReplicaID) (state.Tail, []state.Row, error) {
	tail, rows, err := w.LogStore.Load(id)
	if fault.CodeOf(err) == fault.CorruptRecord {
		w.Damage.add(id, Range{From: -1, To: -1}, err)
	}
	return tail, rows, err
}

// Entries implements state.LogStore. What stands before a damaged entry is returned without an error; the
// next call meets the damage.
func (w *Store) Entries(
	id record.ReplicaID, lo, hi uint64, maxBytes int, dst []state.Entry,
) ([]state.Entry, error) {
	got, err := w.LogStore.Entries(id, lo, hi, maxBytes, dst)
	if fault.CodeOf(err) != fault.CorruptRecord || len(got) > len(dst) {
		if len(got) > len(dst) && fault.CodeOf(err) == fault.CorruptRecord {
			err = nil
		}
		return got, err
	}
	if got, one := w.LogStore.Entries(id, lo, lo+1, 1, dst); one == nil {
		return got, nil
	}
	return dst, w.found(id, lo, err)
}

// Lend implements state.Lender, as Entries does.
func (w *Store) Lend(
	id record.ReplicaID, lo, hi uint64, maxBytes int, dst []state.Entry, loan *state.Loan,
) ([]state.Entry, error) {
	lender, ok := w.LogStore.(state.Lender)
	if !ok {
		return w.Entries(id, lo, hi, maxBytes, dst)
	}
	got, err := lender.Lend(id, lo, hi, maxBytes, dst, loan)
	if fault.CodeOf(err) != fault.CorruptRecord {
		return got, err
	}
	if len(got) > len(dst) {
		return got, nil
	}
	if got, one := w.LogStore.Entries(id, lo, lo+1, 1, dst); one == nil {
		return got, nil
	}
	return dst, w.found(id, lo, err)
}

// Prefetch implements state.Prefetcher.
func (w *Store) Prefetch(reads []state.PlannedRead, maxBytes int) {
	if store, ok := w.LogStore.(state.Prefetcher); ok {
		store.Prefetch(reads, maxBytes)
	}
}

// Worth implements state.Weigher.
func (w *Store) Worth(d state.Dirt) bool {
	weigher, ok := w.LogStore.(state.Weigher)
	return !ok || weigher.Worth(d)
}

// found measures the damage around an entry and returns what its reader is told.
func (w *Store) found(id record.ReplicaID, index uint64, err error) error {
	d, ok := w.Damage.Known(id, index)
	if !ok {
		d = w.Damage.add(id, w.Extent(id, index), err)
	}
	if w.Elsewhere != nil && w.Elsewhere(id) {
		return fault.New(fault.NotLeader, "%s cannot be read on this node, and another node takes over", d).
			WithHint("refresh the metadata and ask the leader")
	}
	refusal := fault.New(fault.CorruptRecord, "%s cannot be read: %w", d, err)
	if d.To >= 0 {
		return refusal.WithHint("what is behind it can be read from offset %d on; millstream doctor says more", d.To+1)
	}
	return refusal.WithHint("millstream doctor says more")
}

// Extent looks for whole entries on both sides of a damaged one.
func (w *Store) Extent(id record.ReplicaID, index uint64) Range {
	d := Range{First: index, Last: index, From: -1, To: -1}
	for range MaxAround {
		e, err := w.one(id, d.First-1)
		if err == nil {
			d.From = e.Next()
			d.First = max(d.First, e.Through()+1)
		}
		if fault.CodeOf(err) != fault.CorruptRecord {
			break
		}
		d.First--
	}
	for range MaxAround {
		e, err := w.one(id, d.Last+1)
		if err == nil {
			d.To = e.Base - 1
		}
		if fault.CodeOf(err) != fault.CorruptRecord {
			break
		}
		d.Last++
	}
	return d
}

// one reads one entry.
func (w *Store) one(id record.ReplicaID, index uint64) (state.Entry, error) {
	got, err := w.LogStore.Entries(id, index, index+1, 1, nil)
	if err == nil && len(got) == 0 {
		err = fault.New(fault.CorruptRecord, "entry %d of replica %d is missing", index, id)
	}
	if err != nil {
		return state.Entry{}, err
	}
	return got[0], nil
}

// Seek implements state.LogStore. Damage on the way does not matter to where an offset behind it stands.
func (w *Store) Seek(id record.ReplicaID, o record.Offset) (uint64, error) {
	index, err := w.LogStore.Seek(id, o)
	if fault.CodeOf(err) != fault.CorruptRecord {
		return index, err
	}
	return w.search(id, func(e state.Entry) bool { return e.Last >= o }, func(e state.Entry) bool { return e.Base <= o })
}

// SeekTime implements state.LogStore. Where the record that is looked for may be among damaged ones, it is
// they that are found.
func (w *Store) SeekTime(id record.ReplicaID, ms int64) (uint64, error) {
	index, err := w.LogStore.SeekTime(id, ms)
	if fault.CodeOf(err) != fault.CorruptRecord {
		return index, err
	}
	return w.search(id, func(e state.Entry) bool { return e.MaxTimestampMs >= ms }, func(state.Entry) bool { return false })
}

// search returns the first index whose entry holds, or Last+1, and steps around damaged entries: those before
// the one that holds are found in its place, unless its reader is sure to want none of them.
func (w *Store) search(id record.ReplicaID, holds, sure func(state.Entry) bool) (uint64, error) {
	tail, _, err := w.LogStore.Load(id)
	if err != nil {
		return 0, err
	}
	lo, hi, end := tail.First, tail.Last+1, tail.Last+1
	for lo < hi {
		mid := lo + (hi-lo)/2
		e, at, err := w.whole(id, mid, hi)
		switch {
		case err != nil:
			return 0, err
		case at == hi || holds(e):
			hi = mid
		default:
			lo = max(at, e.Through()) + 1
		}
	}
	e, at, err := w.whole(id, lo, end)
	if err == nil && at < end && sure(e) {
		return at, nil
	}
	return lo, err
}

// whole returns the first entry of [from, to) that verifies, and its index, which is to where there is none.
func (w *Store) whole(id record.ReplicaID, from, to uint64) (e state.Entry, at uint64, err error) {
	for at = from; at < to; at++ {
		if e, err = w.one(id, at); fault.CodeOf(err) != fault.CorruptRecord {
			return e, at, err
		}
	}
	return e, to, nil
}

// Recheck reads the reported ranges of a replica again, and reports whether all are intact. A repair may have passed an entry
// before it was damaged.
func (w *Store) Recheck(id record.ReplicaID) bool {
	reported := w.Damage.List()
	w.Damage.Forget(id)
	for _, d := range reported {
		if d.Replica == id && d.First > 0 {
			_, _ = w.Entries(id, d.First, d.First+1, 1, nil) // the reader reports it
			_, _ = w.Entries(id, d.Last, d.Last+1, 1, nil)
		}
	}
	return w.Damage.Count(id) == 0
}

// Examine reads one entry, so that its damage is noted.
func (w *Store) Examine(id record.ReplicaID, index uint64) {
	_, _ = w.Entries(id, index, index+1, 1, nil)
}

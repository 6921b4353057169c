package operator

import (
	"errors"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// A truncation is one record in one partition, and deletes all rows of the table that are older than it, in whichever
// partition. A Table does two things with it. It passes over its store and deletes the rows that the truncation covers,
// one in each step, so that the task can commit in between. And it stores the truncation's version, to drop older records
// of other partitions that arrive later.
//
// Example: the database runs INSERT 1; TRUNCATE; INSERT 2. The truncation is in partition 0, the inserts in partition 1.
// If it arrives last, the pass deletes row 1 and keeps row 2. If it arrives first, row 1 is dropped on arrival and row 2
// is stored.
//
// Special cases:
//   - A truncation covers everything that is stored from its own partition, since that has arrived before it.
//   - One without a version covers all rows: the order of arrival is the only one there is.
//   - One that is older than the stored truncation makes its pass, but does not replace that one.
//   - A row without a version from another partition has only its timestamp, and is deleted if that is lower. If it is
//     equal, or if it is higher but comes from a column, it proves nothing, and the task fails with errUnordered.
//   - Where timestamps and log positions disagree (source.Version.Disputes), the topic's metadata decides or a guess is
//     reported. A remembered deletion needs neither, since it is no row of the output.

var errUnordered = errors.New("the captured table was truncated while release 0.3.0 ran the query, whose state does not say which rows " +
	"came before that; drop the view or query, and create it again")

// lastTruncation returns nil if there was none.
func (o *Table) lastTruncation(t *Task) *source.Version {
	if o.loaded {
		return o.truncated
	}
	o.truncated = nil
	if stored, _, ok := t.Get([]byte{truncationKey}); ok {
		v, valid := source.ParseVersion(stored)
		o.truncated = &v
		if !valid {
			t.Fail(row.ErrDamaged)
		}
	}
	o.loaded = t.Err == nil
	return o.truncated
}

// isTruncated reports whether a truncation has overtaken the current record, which one in its own partition cannot.
func (o *Table) isTruncated(t *Task) bool {
	last := o.lastTruncation(t)
	inOtherPartition := last != nil && last.Partition != t.Version.Partition
	return inOtherPartition && o.truncates(t, *last, *t.Version)
}

// truncates reports whether a truncation covers a record of another partition, and reports a guess.
func (o *Table) truncates(t *Task, truncation, v source.Version) bool {
	if !v.Disputes(truncation) {
		return v.Before(truncation)
	}
	covers, known := o.placementWith(t, v).Truncates(truncation, v)
	if !known {
		o.guessed(truncation, v)
	}
	return covers
}

// truncate deletes the rows before the current record, each as a change of its own. Doing so again has no effect.
func (o *Table) truncate(t *Task) {
	s := &truncation{Table: o, next: []byte{0}}
	if t.Version != nil {
		s.version = new(*t.Version)
		if !o.isTruncated(t) {
			t.Put([]byte{truncationKey}, t.Version.Append(nil))
			o.loaded = false // the write may be rolled back
		}
	}
	t.Continue(s.step)
}

// truncation is a pass over the store of a Table, which gets no records meanwhile.
type truncation struct {
	*Table
	version *source.Version // nil: it covers all rows
	keys    [][]byte        // to examine
	next    []byte          // the key after those; nil: there is none
}

// step examines one key. After an error it can be repeated.
func (s *truncation) step(t *Task) (more bool) {
	if len(s.keys) == 0 {
		keys, next := t.pageOfKeys(s.next, []byte{truncationKey})
		if t.Err != nil || len(keys) == 0 {
			return false
		}
		s.keys = keys
		s.next = next
	}
	if e := s.get(t, s.keys[0]); s.covers(t, &e) {
		t.Delete(s.keys[0])
		s.emit(t, Change{Old: e.row})
	}
	if t.Err == nil {
		s.keys = s.keys[1:]
	}
	return len(s.keys) > 0 || s.next != nil
}

// covers reports whether the truncation deletes an entry.
func (s *truncation) covers(t *Task, e *tableEntry) bool {
	v := s.version
	switch {
	case v == nil:
		return true
	case !e.versioned:
		return s.coversUnversioned(t, e)
	case e.version.Partition == v.Partition:
		return true
	case e.row == nil: // a disputed deletion stays, and is forgotten like any other
		return e.version.Before(*v) && !e.version.Disputes(*v)
	}
	return s.truncates(t, *v, e.version)
}

// coversUnversioned is covers for a truncation with a version and an entry without one.
func (s *truncation) coversUnversioned(t *Task, e *tableEntry) bool {
	v := s.version
	fromOtherPartition := e.row != nil && s.Origin >= 0 && e.row[s.Origin].Int() != int64(v.Partition)
	if !fromOtherPartition || e.timeMs < v.TimeMs {
		return true
	}
	if isLater := e.timeMs > v.TimeMs && !s.Retimed; !isLater {
		t.Fail(errUnordered)
	}
	return false
}

// pageOfKeys returns the first sweepKeys keys in [lo, hi), and the one after those, or nil.
func (t *Task) pageOfKeys(lo, hi []byte) (keys [][]byte, next []byte) {
	t.Fail(t.Store.Keys(lo, hi, func(key []byte) bool {
		key = slices.Clone(key)
		if len(keys) < sweepKeys {
			keys = append(keys, key)
		} else {
			next = key
		}
		return next == nil
	}))
	return keys, next
}

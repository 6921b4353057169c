package operator

import (
	"errors"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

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
		if o.truncated = &v; !valid {
			t.Fail(row.ErrDamaged)
		}
	}
	o.loaded = t.Err == nil
	return o.truncated
}

// isTruncated reports whether a truncation has overtaken the current record, which one in its own partition cannot.
func (o *Table) isTruncated(t *Task) bool {
	last := o.lastTruncation(t)
	return last != nil && last.Partition != t.Version.Partition && o.truncates(t, *last, *t.Version)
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
		if s.version = new(*t.Version); !o.isTruncated(t) {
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
		s.keys, s.next = keys, next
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

func (s *truncation) covers(t *Task, e *tableEntry) bool {
	switch v := s.version; {
	case v != nil && e.versioned && e.row == nil: // a disputed deletion stays, and is forgotten like any other
		return e.version.Partition == v.Partition || e.version.Before(*v) && !e.version.Disputes(*v)
	case v != nil && e.versioned:
		return e.version.Partition == v.Partition || s.truncates(t, *v, e.version)
	case v == nil, e.row == nil, s.Origin < 0, e.row[s.Origin].Int() == int64(v.Partition), e.timeMs < v.TimeMs:
		return true
	case e.timeMs == v.TimeMs || s.Retimed:
		t.Fail(errUnordered)
	}
	return false
}

// pageOfKeys returns the first sweepKeys keys in [lo, hi), and the one after those, or nil.
func (t *Task) pageOfKeys(lo, hi []byte) (keys [][]byte, next []byte) {
	t.Fail(t.Store.Keys(lo, hi, func(key []byte) bool {
		if key = slices.Clone(key); len(keys) < sweepKeys {
			keys = append(keys, key)
		} else {
			next = key
		}
		return next == nil
	}))
	return keys, next
}

package engine

import (
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// wanted is what a reader requests: entries [lo, hi) of a replica.
type wanted struct {
	id       record.ReplicaID
	lo, hi   uint64
	maxBytes int

	begin int // how many entries dst had when the reader came
}

// after returns what is left to read after some entries.
func (w wanted) after(es []state.Entry) wanted {
	for _, e := range es {
		w.lo, w.maxBytes = e.Through()+1, w.maxBytes-len(e.Frame)
	}
	return w
}

// found counts the entries of a reader, at a moment when it was certain that they are the newest of their indexes.
type found int

// gather calls read until it has the wanted entries. Buckets may be removed meanwhile, and then read may have found an older
// entry instead of a removed one. So the entries found since the last check are read again. Earlier entries that are committed
// are kept, so that the reader makes progress however often this happens.
func (s *Store) gather(
	w wanted, dst []state.Entry, read func(v view, w wanted, dst []state.Entry, sure *found) ([]state.Entry, error),
) ([]state.Entry, error) {
	w.begin = len(dst)
	for {
		left := w.after(dst[w.begin:])
		done := len(dst) > w.begin && (left.lo >= w.hi || left.maxBytes <= 0)
		v, err := s.view(w.id)
		if err != nil || done {
			return dst, err
		}
		if !v.known || left.lo < v.tail.First || left.lo > v.tail.Last || left.lo >= w.hi {
			if len(dst) > w.begin {
				return dst, nil // the log was truncated meanwhile
			}
			return dst, outOfLog(v, w.lo)
		}
		sure := found(len(dst))
		got, err := read(v, left, dst, &sure)
		if s.sure(v, err) {
			if n := len(got); n > w.begin {
				v.places.note(v, got[n-1])
			}
			return got, err
		}
		n := int(sure)
		if n > w.begin && got[n-1].Through() > v.tail.Commit {
			n = w.begin
		}
		clear(got[n:])
		dst = got[:n]
	}
}

// still reports whether no bucket was removed since a view was taken, and records that the entries so far are valid.
func (s *Store) still(v view, dst []state.Entry, sure *found) bool {
	if !s.sure(v, nil) {
		return false
	}
	*sure = found(len(dst))
	return true
}

package tiered

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// MaxErasures is how many records may wait to be erased from a partition's segments.
const MaxErasures = 10_000

// Kind says what a Change does. The numbers are stored.
type Kind uint8

// The kinds of changes.
const (
	Enable   Kind = 1 // uploads may begin; the first one of a log sets Start to Offset
	Put      Kind = 2 // Segments follow the list, or replace the entries for the same offsets; the records Erased are in none of them
	Release  Kind = 3 // replicas drop the records before Offset, where a segment ends
	Withdraw Kind = 4 // like Put; then the segments from Offset on, which are still local, leave the list to be uploaded again
	Disable  Kind = 5 // all segments leave the list, and the log begins with its local part
)

// Change is the payload of a log entry that changes the list.
type Change struct {
	Kind     Kind
	Revision uint64 // of the list that it was planned on
	Settings uint64 // the version of the metadata that it was planned on
	Offset   record.Offset
	Segments []Segment
	Erased   []record.Offset // ascending
}

// Apply returns the list after the committed change at an index. It returns l itself, which may be nil, if l includes that entry,
// if the change was planned on another revision, or if it would break an invariant.
func (l *List) Apply(index uint64, term record.Epoch, c Change) *List {
	next := List{Start: c.Offset, Local: c.Offset, Since: term}
	if l != nil {
		next = *l
	}
	if index <= next.Index || c.Revision != next.Revision || next.Enabled == (c.Kind == Enable) {
		return l
	}
	switch c.Kind {
	case Enable:
		next.Enabled = true
	case Put:
		next.put(c)
	case Release:
		next.Local = max(next.Local, c.Offset)
	case Withdraw:
		next.put(c)
		next.Segments = After(before(next.Segments, c.Offset), next.Start)
	case Disable:
		if c.Settings < next.Settings { // the leader's metadata is older than that of an earlier change
			return l
		}
		next.Enabled, next.Start, next.Segments, next.Erasures = false, next.Local, nil, nil
	}
	if !next.valid() {
		return l
	}
	next.Index, next.Revision, next.Settings = index, next.Revision+1, max(next.Settings, c.Settings)
	return &next
}

func (l *List) put(c Change) {
	l.Segments = After(splice(l.Segments, c.Segments), l.Start) // a trim may have come first
	l.Erasures = slices.DeleteFunc(slices.Clone(l.Erasures), func(o record.Offset) bool {
		_, erased := slices.BinarySearch(c.Erased, o)
		return erased
	})
}

// splice returns entries with others in the place of those for the same offsets. It modifies neither.
func splice(entries, others []Segment) []Segment {
	if len(others) == 0 {
		return entries
	}
	n := len(entries) - len(After(entries, others[0].Base))
	all := slices.Concat(entries[:n], others, After(entries, others[len(others)-1].End))
	for i := 1; i < len(all); i++ {
		if all[i].Dir == all[i-1].Dir {
			all[i].Dir = all[i-1].Dir // one copy of the string halves the memory of a list
		}
	}
	return all
}

// Trim returns the list after the committed entry at an index that deletes the records before an offset. l may be nil.
func (l *List) Trim(index uint64, to record.Offset) *List {
	if l == nil || index <= l.Index || to <= l.Start {
		return l
	}
	next := *l
	next.Index, next.Start, next.Local, next.Segments = index, to, max(l.Local, to), slices.Clone(After(l.Segments, to))
	return &next
}

// Erase returns the list after the committed entry at an index that orders a record to be erased. l may be nil.
func (l *List) Erase(index uint64, o record.Offset) *List {
	if l == nil || index <= l.Index || !l.Enabled {
		return l
	}
	at, pending := slices.BinarySearch(l.Erasures, o)
	if pending {
		return l
	}
	next := *l
	next.Index, next.Erasures = index, slices.Insert(slices.Clip(l.Erasures), at, o)
	return &next
}

// Rewind returns the list for a log that was recovered from a replica whose last entry is older than the list, which came with a
// snapshot. The indexes and offsets after that entry will be used again, so only released segments stay. l may be nil.
func (l *List) Rewind(last uint64) *List {
	if l == nil || l.Index <= last {
		return l
	}
	next := *l
	next.Index, next.Segments = last, After(before(l.Segments, l.Local), l.Start)
	return &next
}

func (l *List) valid() bool {
	return 0 <= l.Start && l.Start <= l.Local && l.Local <= l.End() && adjacent(l.Segments) &&
		(l.Empty() || l.Segments[0].Base <= l.Start && l.Start < l.Segments[0].End)
}

func adjacent(entries []Segment) bool {
	for i, s := range entries {
		if s.Base < 0 || s.End <= s.Base || i > 0 && entries[i-1].End != s.Base {
			return false
		}
	}
	return true
}

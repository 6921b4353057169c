package tiered

import (
	"iter"
	"slices"
	"sort"

	"github.com/millstream-io/millstream/proto/record"
)

// List is the remote part of a partition's log. It is immutable. The nil List belongs to a partition that was never tiered: the
// methods in this file may be called on it.
type List struct {
	Start    record.Offset   // the earliest readable offset; the first segment may begin before it
	Local    record.Offset   // replicas need not keep the records before it
	Segments []Segment       // ascending and adjacent; older ones are pages
	Erasures []record.Offset // ascending: records that are to be erased, and may be in a segment or in an upload

	Enabled  bool         // between Enable and Disable
	Settings uint64       // the newest version of the metadata that a change was planned on
	Since    record.Epoch // the term of the first change: objects of older terms belong to a log that was lost
	Revision uint64       // how many changes have taken effect
	Index    uint64       // of the last log entry that it includes
}

// Loader returns the entries of a page; see DecodePage. It may block. The caller does not modify them.
type Loader func(page Segment) ([]Segment, error)

// Empty reports whether there is no segment.
func (l *List) Empty() bool { return l == nil || len(l.Segments) == 0 }

// End is the first offset that is not uploaded.
func (l *List) End() record.Offset {
	switch {
	case l == nil:
		return 0
	case l.Empty():
		return l.Start
	}
	return l.Segments[len(l.Segments)-1].End
}

// Size returns the bytes and the number of all segments.
func (l *List) Size() (bytes, count int64) {
	if l == nil {
		return 0, 0
	}
	return SizeOf(l.Segments)
}

// SizeOf returns the bytes and the number of the segments that entries stand for.
func SizeOf(entries []Segment) (bytes, count int64) {
	for i := range entries {
		bytes, count = bytes+entries[i].Bytes(), count+entries[i].Count()
	}
	return bytes, count
}

// After returns the entries that end after an offset, so the first one holds it if any does.
func After(entries []Segment, o record.Offset) []Segment {
	return entries[sort.Search(len(entries), func(i int) bool { return entries[i].End > o }):]
}

// From yields the segments that hold the readable offsets from one on, in order, and never a page. An error of load ends it.
func (l *List) From(load Loader, from record.Offset) iter.Seq2[Segment, error] {
	return l.Matching(load, from, func(Segment) bool { return true })
}

// SinceTime yields the segments that claim a record with a timestamp of at least ms. That record may lie before Start or be
// erased, so a search goes on with the next segment.
func (l *List) SinceTime(load Loader, ms int64) iter.Seq2[Segment, error] {
	return l.Matching(load, 0, func(s Segment) bool { return s.MaxTimestampMs >= ms })
}

// Matching is From without the segments and whole pages that match rejects.
func (l *List) Matching(load Loader, from record.Offset, match func(Segment) bool) iter.Seq2[Segment, error] {
	return func(yield func(Segment, error) bool) {
		if l != nil {
			walk(load, l.Segments, max(from, l.Start), match, yield)
		}
	}
}

func walk(load Loader, entries []Segment, from record.Offset, match func(Segment) bool, yield func(Segment, error) bool) bool {
	for _, s := range After(entries, from) {
		switch {
		case !match(s):
		case s.IsPage():
			inner, err := load(s)
			if err != nil {
				yield(Segment{}, err)
				return false
			}
			if !walk(load, inner, from, match, yield) {
				return false
			}
		case !yield(s, nil):
			return false
		}
	}
	return true
}

// Obsolete reports whether an object of this partition is neither in this list nor can be in a later one. Errors: those of load.
func (l *List) Obsolete(load Loader, n Name) (bool, error) {
	if l == nil || n.Revision >= l.Revision || n.Term < l.Since {
		return false, nil
	}
	// Every listed object that has readable offsets lies on the path to the first of them.
	for entries := l.Segments; ; {
		if entries = After(entries, max(n.Base, l.Start)); len(entries) == 0 {
			return true, nil
		}
		s := entries[0]
		if s.Level <= n.Level {
			return s.Name != n, nil
		}
		var err error
		if entries, err = load(s); err != nil {
			return false, err
		}
	}
}

// Unfold returns entries for the same offsets as s, of which the one that holds o is a segment. Errors: those of load.
func Unfold(load Loader, s Segment, o record.Offset) ([]Segment, error) {
	for entries := []Segment{s}; ; {
		at := len(entries) - len(After(entries, o))
		if at == len(entries) || !entries[at].IsPage() {
			return entries, nil
		}
		inner, err := load(entries[at])
		if err != nil {
			return nil, err
		}
		entries = slices.Replace(entries, at, at+1, inner...)
	}
}

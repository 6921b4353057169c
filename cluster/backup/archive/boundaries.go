package archive

import (
	"cmp"
	"slices"
	"sort"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// segmentBytes is the size at which a segment takes no further batch.
	segmentBytes = 12 << 20
	// mergeAt is how many small segments are rewritten as one. Every backup adds one to each active partition.
	mergeAt = 16
)

// boundaries are the stored segments of a partition's local log. A backup ends its segments where they end, so that an unchanged
// range has the same hash.
type boundaries []Segment

// boundariesOf sorts the segments that fit a log by their start, and puts the longest and then the smallest first.
func boundariesOf(stored []Segment, end record.Offset) boundaries {
	b := slices.DeleteFunc(slices.Clone(stored), func(s Segment) bool { return s.Tiered || s.To > end })
	slices.SortFunc(b, func(x, y Segment) int {
		return cmp.Or(cmp.Compare(x.From, y.From), cmp.Compare(y.To, x.To), cmp.Compare(x.Size, y.Size))
	})
	return b
}

// limit returns the offset at which the segment that starts at from should end at the latest.
func (b boundaries) limit(from, end record.Offset) record.Offset {
	first, ok := b.next(from)
	switch {
	case !ok:
		return end
	case first.From > from:
		return first.From
	}
	count, size, to := 0, int64(0), from
	for s := first; ok && s.From == to && size+s.Size <= segmentBytes; s, ok = b.next(to) {
		count, size, to = count+1, size+s.Size, s.To
	}
	if count >= mergeAt {
		return to
	}
	return first.To
}

func (b boundaries) next(from record.Offset) (Segment, bool) {
	if i := sort.Search(len(b), func(i int) bool { return b[i].From >= from }); i < len(b) {
		return b[i], true
	}
	return Segment{}, false
}

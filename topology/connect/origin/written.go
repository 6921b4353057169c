package origin

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Written holds the records that earlier task attempts wrote after the committed source offsets.
type Written struct {
	marks map[string][]connect.Mark // by source partition, ascending

	// If records may have been removed, the highest source offset in a topic partition covers all lower ones.
	tops   map[top]connect.Mark
	spread map[string][]int // by topic: the partition counts that records were spread over
}

type top struct {
	where, topic string
	partitions   int
	partition    record.Partition
}

func newWritten(trails []*Trail) *Written {
	w := &Written{marks: map[string][]connect.Mark{}, tops: map[top]connect.Mark{}, spread: map[string][]int{}}
	for _, t := range trails {
		for _, f := range t.found {
			w.marks[f.where] = append(w.marks[f.where], f.at)
			if n, p := len(t.From), f.partition; t.Compacted || t.seen[p] < t.To[p]-t.From[p] {
				raise(w.tops, top{f.where, t.Topic, n, p}, f.at)
				if !slices.Contains(w.spread[t.Topic], n) {
					w.spread[t.Topic] = append(w.spread[t.Topic], n)
				}
			}
		}
	}
	for where, marks := range w.marks {
		slices.SortFunc(marks, connect.Mark.Compare)
		w.marks[where] = slices.Compact(marks)
	}
	return w
}

// Positions returns the source offsets of the records, for connect.Resume.
func (w *Written) Positions() (all []connect.Position) {
	for _, where := range slices.Sorted(maps.Keys(w.marks)) {
		for _, at := range w.marks[where] {
			all = append(all, connect.Position{Where: where, At: at})
		}
	}
	return all
}

// Empty reports whether no duplicate remains to be skipped. A nil Written is empty.
func (w *Written) Empty() bool { return w == nil || len(w.marks) == 0 }

// Has reports whether the record at p was found, in whatever topic.
func (w *Written) Has(p *connect.Position) bool {
	_, found := slices.BinarySearchFunc(w.marks[p.Where], p.At, connect.Mark.Compare)
	return found
}

// Covers reports whether the record at p was in a topic until compaction or retention removed it. Writing it again would put it
// after newer records of its key. among returns the record's partition for a partition count.
func (w *Written) Covers(p *connect.Position, topic string, among func(n int) record.Partition) bool {
	if w.marks[p.Where] == nil {
		return false
	}
	for _, n := range w.spread[topic] {
		if highest, ok := w.tops[top{p.Where, topic, n, among(n)}]; ok && p.At.Compare(highest) <= 0 {
			return true
		}
	}
	return false
}

// Pass records that the source has reached p, and forgets the source partition if no written record follows p.
func (w *Written) Pass(p *connect.Position) {
	if marks := w.marks[p.Where]; marks != nil && (p.Gone || p.At.Compare(marks[len(marks)-1]) >= 0) {
		delete(w.marks, p.Where)
		if len(w.marks) == 0 {
			w.tops, w.spread = nil, nil
		}
	}
}

package origin

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Written is what former lives have written behind the positions.
type Written struct {
	marks map[string][]connect.Mark // by Where, ascending

	// Where records may have been removed, the highest mark in a partition stands for all before it.
	tops   map[top]connect.Mark
	spread map[string][]int // by topic: over how many partitions records were spread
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

// Positions lists it, for connect.Resume.
func (w *Written) Positions() (all []connect.Position) {
	for _, where := range slices.Sorted(maps.Keys(w.marks)) {
		for _, at := range w.marks[where] {
			all = append(all, connect.Position{Where: where, At: at})
		}
	}
	return all
}

// Empty reports whether nothing is left to leave out. The nil Written is empty.
func (w *Written) Empty() bool { return w == nil || len(w.marks) == 0 }

// Has reports whether the record at p was found, in whatever topic.
func (w *Written) Has(p *connect.Position) bool {
	_, found := slices.BinarySearchFunc(w.marks[p.Where], p.At, connect.Mark.Compare)
	return found
}

// Covers reports whether the record at p was in a topic until compaction or retention took it. To write it again would put it behind
// newer ones of its key. among tells the record's partition for a number of partitions.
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

// Pass says that the source has come to p, and forgets a Where of which nothing lies behind that.
func (w *Written) Pass(p *connect.Position) {
	if marks := w.marks[p.Where]; marks != nil && (p.Gone || p.At.Compare(marks[len(marks)-1]) >= 0) {
		delete(w.marks, p.Where)
		if len(w.marks) == 0 {
			w.tops, w.spread = nil, nil
		}
	}
}

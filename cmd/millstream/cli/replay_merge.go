package cli

import (
	"container/heap"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// merge orders the records of a topic's partitions by timestamp, and preserves the order within each partition. It does no I/O:
// it reports which partitions need records, and the caller adds them.
//
// Invariant: a track accepts no more once it holds its share, so it holds at most its share plus one fetch.
type merge struct {
	tracks  []*track // by partition; nil if the partition is not replayed
	ready   byHead   // the tracks that hold records
	starved int      // empty tracks with more to come: any of them may have the next record
	share   int      // bytes
}

// track is the offset range and the buffered records of one partition.
type track struct {
	partition   record.Partition
	read, until record.Offset // [read, until) is still to come
	held        []client.Record
	bytes       int // of held
}

// newMerge takes the offset ranges of the partitions, all of which must be bounded.
func newMerge(offsetRanges map[record.Partition]span, partitions, share int) *merge {
	m := &merge{tracks: make([]*track, partitions), share: share}
	for p, s := range offsetRanges {
		if s.from < s.until {
			m.tracks[p] = &track{partition: p, read: s.from, until: s.until}
			m.starved++
		}
	}
	return m
}

// wants reports whether a track has room, and more to come.
func (m *merge) wants(t *track) bool { return t.read < t.until && t.bytes < m.share }

// add buffers a copy of a record, unless the record is past the end of its range.
func (m *merge) add(r *client.Record) {
	t := m.tracks[r.Partition]
	if r.Offset >= t.until {
		return
	}
	t.held, t.bytes = append(t.held, r.Clone()), t.bytes+heldBytes(r)
	if len(t.held) == 1 {
		m.starved--
		heap.Push(&m.ready, t)
	}
}

// reached records that all records of a partition before an offset have been added, or filtered out.
func (m *merge) reached(p record.Partition, offset record.Offset) {
	t := m.tracks[p]
	if len(t.held) == 0 && t.read < t.until && offset >= t.until {
		m.starved--
	}
	t.read = min(offset, t.until)
}

// head returns the next record, valid until pop, or nil when none is left. No track may be starved.
func (m *merge) head() *client.Record {
	if len(m.ready) == 0 {
		return nil
	}
	return &m.ready[0].held[0]
}

// pop removes the head.
func (m *merge) pop() {
	t := m.ready[0]
	t.bytes -= heldBytes(&t.held[0])
	t.held[0], t.held = client.Record{}, t.held[1:]
	if len(t.held) > 0 {
		heap.Fix(&m.ready, 0)
		return
	}
	heap.Pop(&m.ready)
	if t.read < t.until {
		m.starved++
	}
}

// next returns the first offset that has not been popped.
func (t *track) next() record.Offset {
	if len(t.held) > 0 {
		return t.held[0].Offset
	}
	return t.read
}

// heldBytes estimates the memory that a record takes.
func heldBytes(r *client.Record) int {
	n := 128 + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += 40 + len(h.Key) + len(h.Value)
	}
	return n
}

// byHead is a heap of tracks, by the timestamps of their first records and then by partition.
type byHead []*track

// Len implements heap.Interface.
func (h byHead) Len() int { return len(h) }

// Less implements heap.Interface.
func (h byHead) Less(i, j int) bool {
	a, b := h[i].held[0].TimestampMs, h[j].held[0].TimestampMs
	return a < b || a == b && h[i].partition < h[j].partition
}

// Swap implements heap.Interface.
func (h byHead) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

// Push implements heap.Interface.
func (h *byHead) Push(t any) { *h = append(*h, t.(*track)) }

// Pop implements heap.Interface.
func (h *byHead) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

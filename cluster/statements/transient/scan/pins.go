package scan

// Pins make the queries of a transaction read the same rows. The first query of a topic fixes its extents, and the first of a table
// keeps its snapshot of the index. A snapshot outlasts compaction and retention. Everything else is read from the log again, where
// records can only disappear, and that is noticed before a later record is passed on:
//
//   - A fetch below the log's start fails, instead of reporting a loss.
//   - Each cursor compares the gaps that it meets with those that earlier cursors have met among the same offsets.
//   - Each query first asks the leaders whether a record was erased, or the log has forked. That ends a snapshot too.
//
// Example: a stream is pinned at [0, 5), and its first read meets 0 1 3 4, so the gap at 2 is noted. Then compaction removes offset 3.
// The second read meets a gap of two offsets at 2, and fails before it passes on record 4.

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Estimates of memory, in bytes.
const (
	pinnedPartitionBytes = 512
	pinnedTableBytes     = 4 << 10
	gapBytes             = 64
)

// Pins is what the Scanners of one transaction share. They must not run at the same time. It needs Release after their Close.
type Pins struct {
	Memory *querymemory.Lease // the caller releases it

	topics map[string]*pinnedTopic
	tables map[string]*snapshot // by name; nil for one that is replayed
}

type pinnedTopic struct {
	topic     broker.Topic
	located   bounds
	extents   []extent
	seen      []seenOffsets // by partition
	compacted bool          // at any query so far
	lostIndex bool          // a snapshot was closed; it has not noted its gaps, so any gap may be new
}

// Release gives up the snapshots.
func (p *Pins) Release() {
	for _, held := range p.tables {
		if held != nil {
			held.release()
		}
	}
	p.topics, p.tables = nil, nil
}

func (p *Pins) holds(table string, s *snapshot) bool { return p != nil && p.tables[table] == s }

// errChanged has PostgreSQL's snapshot_too_old.
func errChanged(topic, what string) error {
	return syntax.Codef("72000", syntax.Pos{}, "the transaction cannot read the same rows of topic %s again, because %s; "+
		"run the transaction again, or use READ COMMITTED", topic, what)
}

const (
	whyTrimmed   = "retention or a trim has deleted records"
	whyCompacted = "compaction or an erasure has removed records"
)

// PinInputs makes the Scanner read what earlier ones with its Pins have read, and adds its other Inputs to them. It precedes all scans,
// and blocks.
func (s *Scanner) PinInputs(ctx context.Context) error {
	s.Topics = maps.Clone(s.Topics)
	s.makeMaps()
	for _, in := range s.Inputs {
		locate := s.Locate
		if s.Pins.topics[in.Topic] != nil && s.extents[in.Topic] == nil {
			locate = s.locateAsPinned
		}
		if err := locate(ctx, in.Topic); err != nil {
			return err
		}
	}
	for _, in := range s.Inputs {
		if held, pinned := s.Pins.tables[in.Name]; pinned {
			s.snapshots[in.Name] = held
		} else if in.Table {
			if err := s.Pin(ctx, in); err != nil {
				return err
			}
		}
	}
	return s.addPins(ctx)
}

// locateAsPinned also hides the partitions that were added since.
func (s *Scanner) locateAsPinned(ctx context.Context, topic string) error {
	pinned, current := s.Pins.topics[topic], s.Topics[topic]
	if current.ID != pinned.topic.ID {
		return syntax.Codef("40001", syntax.Pos{}, "topic %s was deleted and made again since the transaction read it; "+
			"run the transaction again", topic)
	}
	pinned.compacted = pinned.compacted || isCompacted(current)
	s.Topics[topic] = pinned.topic
	now, err := s.offsets(ctx, topic, broker.TimestampLatest)
	if err != nil {
		return err
	}
	for p, was := range pinned.located.ends {
		if is := now[p].Removals; is.LastErasure != was.Removals.LastErasure || is.Erasing != was.Removals.Erasing {
			return errChanged(topic, "a record was erased")
		}
		if !s.continues(ctx, partition{topic, record.Partition(p)}, was, now[p], pinned.extents[p].end) {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return errChanged(topic, "a partition has a new leader that may lack records")
		}
	}
	s.fix(topic, pinned)
	return nil
}

func isCompacted(t broker.Topic) bool { return t.Config != nil && t.Config.Compact }

// fix keeps all later passes and snapshots from moving the extents of a topic.
func (s *Scanner) fix(topic string, pinned *pinnedTopic) {
	first := firstPass{records: math.MaxInt64}
	for _, e := range pinned.extents {
		first.ends = append(first.ends, e.end)
	}
	s.extents[topic], s.located[topic], s.firstPasses[topic] = slices.Clone(pinned.extents), pinned.located, first
}

// addPins passes the new extents and snapshots to Pins: all of them, or none.
func (s *Scanner) addPins(ctx context.Context) error {
	topics, tables, bytes := map[string]*pinnedTopic{}, map[string]*snapshot{}, 0
	for _, in := range s.Inputs {
		t, partitions := s.Topics[in.Topic], len(s.extents[in.Topic])
		if s.Pins.topics[in.Topic] == nil && topics[in.Topic] == nil {
			topics[in.Topic] = &pinnedTopic{
				topic: t, located: s.located[in.Topic], extents: s.extents[in.Topic], seen: make([]seenOffsets, partitions),
				compacted: isCompacted(t),
			}
			bytes += partitions * pinnedPartitionBytes
		}
		if _, pinned := s.Pins.tables[in.Name]; in.Table && !pinned {
			tables[in.Name] = s.snapshots[in.Name]
			bytes += pinnedTableBytes + partitions*pinnedPartitionBytes
		}
		if held, added := tables[in.Name], topics[in.Topic]; held != nil && added != nil {
			added.located.ends = held.targets // the index may be ahead, under a later leader
		}
	}
	if err := s.Pins.Memory.Take(ctx, int64(bytes), "the snapshot of a transaction"); err != nil {
		return err
	}
	if s.Pins.topics == nil {
		s.Pins.topics, s.Pins.tables = map[string]*pinnedTopic{}, map[string]*snapshot{}
	}
	maps.Copy(s.Pins.tables, tables)
	for name, pinned := range topics {
		s.Pins.topics[name] = pinned
		s.fix(name, pinned)
	}
	return nil
}

// pinned returns nil unless an earlier query, or PinInputs, has pinned a topic.
func (s *Scanner) pinned(topic string) *pinnedTopic {
	if s.Pins == nil {
		return nil
	}
	return s.Pins.topics[topic]
}

// seenOffsets is what cursors have met in a partition.
type seenOffsets struct {
	extent // it covers all offsets that they have passed
	gaps   map[gapAt]int64
}

// gapAt names the offsets that are missing from an offset up to the next batch with records, or else within the batch that
// begins there.
type gapAt struct {
	offset  record.Offset
	inBatch bool
}

// checkGaps fails if records have disappeared between the cursor and the end of its next batch, since they were read.
func (c *cursor) checkGaps(next record.Batch) error {
	pinned := c.of.pinned(c.topic)
	if pinned == nil {
		return nil
	}
	if pinned.lostIndex && hasGap(c.from, next) {
		return errChanged(c.topic, whyCompacted)
	}
	from, base, end := c.from-c.emptyOffsets, min(next.BaseOffset(), c.end), min(next.LastOffset()+1, c.end)
	if next.Count() == 0 { // it is a part of the gap, since compaction may drop it
		if base = end; end < c.end {
			c.emptyOffsets = end - from
			return nil
		}
	}
	seen := &pinned.seen[c.number]
	known, same := len(seen.gaps), true
	if c.emptyOffsets = 0; from <= base {
		same = seen.note(gapAt{offset: from}, max(base, from+1), int64(base-from))
	}
	if base < end {
		same = same && seen.note(gapAt{base, true}, end, int64(next.LastOffsetDelta())+1-int64(next.Count()))
	}
	if !same {
		return errChanged(c.topic, whyCompacted)
	}
	if seen.start == seen.end {
		seen.start = from
	}
	seen.start, seen.end = min(seen.start, from), max(seen.end, end)
	return c.of.Pins.Memory.Grow(int64(len(seen.gaps)-known)*gapBytes, "the snapshot of a transaction")
}

// note reports whether the number of offsets that are missing in [at.offset, end) agrees with earlier reads, and keeps a new one.
func (s *seenOffsets) note(at gapAt, end record.Offset, missing int64) bool {
	if at.offset < s.end && end > s.start {
		return s.gaps[at] == missing
	}
	if missing > 0 {
		if s.gaps == nil {
			s.gaps = map[gapAt]int64{}
		}
		s.gaps[at] = missing
	}
	return true
}

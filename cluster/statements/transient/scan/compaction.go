package scan

// Compaction may remove a record before a scan reads it, because its key has a newer record after the scan's end. The row would then be
// missing or stale. So if a partition had a gap in its offsets, and compaction may have used records after the scan's end, the first
// pass over a table reads on to the current ends of all partitions. The result is the table as of those ends.
//
// Example: the scan begins with a=1 b=1, and ends at offset 2. Then a=2 is written, and offset 0 is removed. The scan reads b=1 after
// a gap, and reads on to offset 3. That part has no gap, so the table is complete.
//
// Later passes must agree with the rows that the first has emitted, and keep its ends. They can only warn.

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// maxExtensions bounds how often a pass reads on, for a scan that is slower than writers and compaction.
const maxExtensions = 8

// firstPass is what a query's first complete pass over a table's topic has read.
type firstPass struct {
	ends    []record.Offset // by partition
	records int64           // math.MaxInt64 if an index was read instead
}

// hasGap reports whether compaction may have removed records from an offset to the end of the next batch. An aborted batch also comes
// without records, but compaction leaves no committed batch transactional.
func hasGap(from record.Offset, next record.Batch) bool {
	return next.BaseOffset() > from || !next.Transactional() && next.Count() <= next.LastOffsetDelta()
}

// readTable visits the records of a table's topic.
func (s *Scanner) readTable(ctx context.Context, topic string, visit func(*cursor) error) error {
	cursors := s.cursors(topic, min(fetchBytes, mergeBytes/max(1, len(s.extents[topic]))))
	first, repeated := s.firstPasses[topic]
	for p, end := range first.ends {
		cursors[p].end = end
	}
	var records int64
	count := func(c *cursor) error {
		records++
		return visit(c)
	}
	config := s.Topics[topic].Config
	mayExtend := !repeated && config != nil && config.Compact
	for extensions := 0; ; extensions++ {
		if err := s.merge(ctx, cursors, count); err != nil {
			return err
		}
		if !mayExtend && records >= first.records {
			break
		}
		ends, err := s.endsAfterGap(ctx, topic, cursors)
		if err != nil {
			return err
		}
		if ends == nil {
			break
		}
		if s.Pins != nil {
			return errChanged(topic, whyCompacted)
		}
		if !mayExtend || extensions == maxExtensions {
			s.Owner.Warn(fmt.Sprintf("topic %s was compacted while it was read, so rows that changed meanwhile may be missing; "+
				"run the query again", topic))
			break
		}
		s.warnOfLaterMoment(topic)
		for p, c := range cursors {
			c.from, c.end = max(c.end, s.extents[topic][p].start), max(c.end, ends[p].Offset)
			c.gap, c.compactionEnd = false, 0
		}
	}
	if err := s.warnOfTombstones(ctx, topic, cursors); err != nil {
		return err
	}
	if !repeated {
		first.records = records
		for _, c := range cursors {
			first.ends = append(first.ends, c.end)
		}
		if s.firstPasses[topic] = first; !slices.Equal(first.ends, s.Ends(topic)) {
			return s.checkLaterEnds(ctx, topic, first.ends)
		}
	}
	return nil
}

func (s *Scanner) warnOfLaterMoment(topic string) {
	if len(s.Inputs) > 1 {
		s.Owner.Warn(fmt.Sprintf("topic %s may have been compacted during the query, so its table was read as of a later moment "+
			"than the other inputs; run the query again", topic))
	}
}

// endsAfterGap returns the current ends of all partitions if a cursor may lack a row, and otherwise nil.
func (s *Scanner) endsAfterGap(ctx context.Context, topic string, cursors []*cursor) ([]broker.OffsetAnswer, error) {
	if !slices.ContainsFunc(cursors, func(c *cursor) bool { return c.gap }) {
		return nil, nil
	}
	ends, err := s.offsets(ctx, topic, broker.TimestampLatest)
	first := s.located[topic].ends
	if err != nil || !slices.ContainsFunc(cursors, func(c *cursor) bool { return c.mayLackRow(first[c.number], ends[c.number]) }) {
		return nil, err
	}
	return ends, nil
}

// mayLackRow reports whether a record after the cursor's end may have caused a gap. Replicas compact independently, so both count: the
// leader, and a local follower that has served a fetch. What an earlier leader has compacted is unknown.
func (c *cursor) mayLackRow(first, latest broker.OffsetAnswer) bool {
	if !c.gap || latest.Offset <= c.end {
		return false
	}
	return latest.CompactionEnd == nil || latest.Epoch != first.Epoch || max(*latest.CompactionEnd, c.compactionEnd) > c.end
}

// warnOfTombstones warns if compaction may have removed the tombstone of a row that a pass had read.
func (s *Scanner) warnOfTombstones(ctx context.Context, topic string, cursors []*cursor) error {
	config, hasLateGap := s.Topics[topic].Config, func(c *cursor) bool { return c.gapAge > 0 }
	if config == nil || !config.Compact || !slices.ContainsFunc(cursors, hasLateGap) {
		return nil
	}
	ends, err := s.offsets(ctx, topic, broker.TimestampLatest)
	if err != nil {
		return err
	}
	first := s.located[topic].ends
	if slices.ContainsFunc(cursors, func(c *cursor) bool {
		return hasLateGap(c) && MayMissDeletes(first[c.number].Removals, ends[c.number].Removals, c.gapAge, config.DeleteRetentionMs)
	}) {
		s.Owner.Warn(fmt.Sprintf("reading topic %s took longer than its delete.retention.ms, so the result may have deleted rows; "+
			"raise that setting", topic))
	}
	return nil
}

// MayMissDeletes reports whether compaction may have removed the tombstone of a row that could still be read at an earlier time, which
// was elapsed ago. The setting decides only if a leader has not told, since it may have been lower in between.
func MayMissDeletes(then, now broker.Removals, elapsed time.Duration, deleteRetentionMs int64) bool {
	if then.Known && now.Known {
		return now.Tombstones > then.Cleaned
	}
	return elapsed.Milliseconds() >= deleteRetentionMs && (!now.Known || now.Tombstones > 0)
}

// stableEndsWait is short, since StableEnds only saves needless warnings or is repeated.
const stableEndsWait = 2 * time.Second

// StableEnds asks the leaders of the partitions [from, to) once for their last stable offsets, which come with their Removals.
func StableEnds(ctx context.Context, port Port, who broker.Who, topic string, from, to int) []broker.OffsetAnswer {
	var ask []broker.OffsetQuery
	for p := from; p < to; p++ {
		ask = append(ask, broker.OffsetQuery{
			Topic: topic, Partition: record.Partition(p), TimestampMs: broker.TimestampLatest, Epoch: record.NoEpoch, ReadCommitted: true,
		})
	}
	ends, err := broker.Await(ctx, func(done func([]broker.OffsetAnswer)) {
		port.ListOffsets(who, ask, time.Now().Add(stableEndsWait), done)
	})
	if err != nil {
		return slices.Repeat([]broker.OffsetAnswer{{Err: err}}, len(ask))
	}
	return ends
}

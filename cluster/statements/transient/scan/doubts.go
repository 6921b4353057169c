package scan

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// PlacementOf describes a topic that any producer may write.
func PlacementOf(t broker.Topic) source.Placement {
	p := source.Placement{Partitions: len(t.Partitions), GrownFrom: placement.EarlierCounts(t.GrownFrom, t.Partitions, t.NodesEver)}
	for _, e := range t.Ends {
		p.Ends = append(p.Ends, source.Ends(e))
	}
	if c := t.Config; c != nil {
		p.AppendTime, p.Compacted, p.DeleteRetentionMs = c.LogAppendTime, c.Compact, c.DeleteRetentionMs
	}
	return p
}

// placement adds what the engine knows.
func (s *Scanner) placement(topic string) source.Placement {
	if x := s.Indexes; x != nil && x.Placement != nil {
		return x.Placement(s.Topics[topic])
	}
	return PlacementOf(s.Topics[topic])
}

// scatter is what the partitions of a table's records say about its keys.
type scatter struct {
	misfits  source.Misfits
	foreign  bool  // a record is not where Java's partitioner would have put it
	oldestMs int64 // the timestamp of the oldest of those
	moved    bool  // an entry of an index has had records in two partitions
}

// notePartition takes the cursor's record, which has a key.
func (s *summary) notePartition(c *cursor) {
	partitions, x := len(s.keyless), &s.scatter
	if partitions < 2 {
		return
	}
	x.misfits = x.misfits.With(c.Key, int32(c.number), partitions)
	if (!x.foreign || c.TimestampMs < x.oldestMs) && record.PartitionFor(c.Key, partitions) != c.number {
		x.foreign, x.oldestMs = true, c.TimestampMs
	}
}

// checkOrder takes each record of a partition in turn.
func (s *summary) checkOrder(d *source.Decoder, v source.Version, r *record.Record) {
	for len(s.latest) <= int(v.Partition) {
		s.latest = append(s.latest, source.Version{})
	}
	previous := &s.latest[v.Partition]
	if why := d.OrderDoubt(*previous, v, r); why != "" {
		s.rewind = &landmark{partition: record.Partition(v.Partition), offset: record.Offset(previous.Offset), doubt: why}
	}
	*previous = v
}

// truncatesLosses reports whether all records that the topic has lost are known to precede the latest truncation.
func (s *summary) truncatesLosses(extents []extent) bool {
	last := s.truncation
	if last == nil {
		return false
	}
	for p, e := range extents {
		if e.start > capturestate.CoveredEnd(p, int(last.partition), last.offset, last.ends) {
			return false
		}
	}
	return true
}

// Repaired reports whether a truncation in a captured table's topic certainly covers all records before starts, which are by partition.
// s needs no Owner, and serves no other scan.
func (s *Scanner) Repaired(ctx context.Context, table source.Source, starts []record.Offset) (bool, error) {
	s.Owner, s.Memory = noOwner{}, querymemory.FromContext(ctx)
	truncates, err := TruncationTest(table, s.Formats)
	if err = errors.Join(err, s.Locate(ctx, table.Topic)); err != nil {
		return false, err
	}
	lost := make([]extent, len(starts))
	for p, start := range starts {
		lost[p].start = start
	}
	c := s.cursors(table.Topic, fetchBytes)[0] // it has the truncations
	defer c.close()
	for c.next(ctx) && ctx.Err() == nil {
		if !truncates(c.Key, c.Value) {
			continue
		}
		if found := (summary{truncation: &landmark{offset: c.Offset, ends: capturestate.Ends(c.Headers)}}); found.truncatesLosses(lost) {
			return true, nil
		}
	}
	return false, errors.Join(c.err, ctx.Err())
}

// LostRows returns the warning that a scan of a captured table would give of deleted records, or "". A covering truncation counts only if
// it is found in time. s is as for Repaired.
func (s *Scanner) LostRows(ctx context.Context, table source.Source, search time.Duration) (string, error) {
	s.Owner = noOwner{}
	if err := s.Locate(ctx, table.Topic); err != nil {
		return "", err
	}
	warning := s.lostRows(table)
	if warning == "" {
		return "", nil
	}
	var starts []record.Offset
	for _, e := range s.extents[table.Topic] {
		starts = append(starts, e.start)
	}
	searching, cancel := context.WithTimeout(ctx, search)
	defer cancel()
	if covered, _ := s.Repaired(searching, table, starts); covered { // the reader itself meets an error of the topic
		return "", nil
	}
	return warning, ctx.Err()
}

// reportDoubts runs when the summary is complete, before the rows.
func (t *table) reportDoubts(ctx context.Context) {
	extents := t.of.extents[t.Source.Topic]
	if !t.truncatesLosses(extents) {
		t.of.warnOfLostRows(t.Source)
	}
	if t.truncation != nil && t.truncation.doubt != "" {
		t.of.Owner.Warn(t.truncation.doubt)
	}
	if settledMs, known := t.of.SettledMs[t.Source.Topic]; known && t.truncation != nil && t.truncation.snapshotMs > settledMs {
		t.of.Owner.Warn("a snapshot of table " + syntax.QuoteName(t.Source.Name) + " has just begun, so rows may be missing; run the query again")
	}
	if r := t.rewind; r != nil && len(extents) > 1 && r.offset >= extents[r.partition].start {
		t.of.Owner.Warn(r.doubt)
	}
	ends := t.of.located[t.Source.Topic].ends
	t.expired = slices.ContainsFunc(ends, mayHaveExpired)
	scattered := t.expired && t.scatter.misfits.All() && !t.Source.Hashed && !t.placement.OneWriter &&
		time.Now().UnixMilli()-t.scatter.oldestMs >= t.placement.DeleteRetentionMs
	if t.watchesKeys = t.placement.DropsTombstones(); t.watchesKeys && (scattered || len(t.placement.GrownFrom) > 0) {
		t.warnOfMovedKeys()
	}
	if keysMayMove := len(t.placement.GrownFrom) > 0 || t.scatter.misfits.All(); keysMayMove && t.returned == "" {
		t.lost = t.of.losses(ctx, t.Source, t.placement, ends, func() source.Misfits { return t.scatter.misfits })
	}
}

// checkUncovered warns of a row whose tombstone may have expired in another partition.
func (t *table) checkUncovered(newest *change) {
	if len(t.lost) == 0 || t.returned != "" {
		return
	}
	v := newest.order()
	mayDelete := func(last source.Version) bool {
		return last.Partition != v.Partition && !t.placement.Separates(last, v)
	}
	if slices.ContainsFunc(t.lost, mayDelete) {
		t.returned = expiryWarning(t.Source.Topic, t.placement, t.lost)
		t.of.Owner.Warn(t.returned)
	}
}

func (t *table) warnOfMovedKeys() {
	t.watchesKeys, t.returned = false, source.TombstoneWarning(t.Source.Topic)
	t.of.Owner.Warn(t.returned)
}

func (t *table) warnOfOrder() {
	if !t.guessed {
		t.guessed = true
		t.of.Owner.Warn(t.placement.OrderWarning(t.Source.Topic))
	}
}

// untruncated completes summary.surviving.
func (t *table) untruncated(e entry) entry {
	if e = t.surviving(e, t.of.extents[t.Source.Topic]); t.truncation == nil {
		return e
	}
	return slices.DeleteFunc(e, func(c change) bool {
		covers, known := t.placement.Truncates(t.truncation.version, c.order())
		if !known && !c.deletes {
			t.placement.RecordEndsAfter(t.truncation.version)
			t.placement.RecordEndsAfter(c.order())
			t.warnOfOrder()
		}
		return covers
	})
}

// checkPlacement warns of a key that has moved although no growth is recorded. Change data capture has a known partitioner.
func (t *table) checkPlacement(e entry, newest *change) {
	if !t.watchesKeys {
		return
	}
	misplaced := t.expired && t.Source.ValueFormat == source.DebeziumFormat && !newest.deletes &&
		record.PartitionFor(newest.Key, len(t.of.extents[t.Source.Topic])) != newest.partition
	if misplaced || e.spansPartitions() {
		t.warnOfMovedKeys()
	}
}

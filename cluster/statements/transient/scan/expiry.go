package scan

// Compaction works within a partition. If it removes a tombstone, the key's older row in another partition returns, and raising
// delete.retention.ms afterwards does not undo that. Keys can be in several partitions from a topic's first growth on, or from its start if
// no common partitioner explains them. Each partition is asked up to where it may have lost tombstones since then:
//
//   - Its leader knows the offset below which tombstones have expired.
//   - A backup does not keep that offset. Among restored records, each missing one may have been a tombstone.
//
// A row is in doubt unless recorded ends prove that it was written after the losses of all other partitions. To follow the growth is not
// enough, since a producer with the old count may have written the row or its tombstone.
//
// Example: partition 1 ends at 40 when its topic grows. Tombstones that have expired below its offset 30 are harmless. Once those below
// 50 have, the rows of the other partitions are in doubt. The warning records the ends, so a row that is written again no longer is.

import (
	"context"
	"math"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// scatterSample is how many records at each end of a partition sampleMisfits reads.
const scatterSample = 1000

// expiryRange is the records of a partition from an offset on.
type expiryRange struct {
	partition
	id    record.TopicID
	since record.Offset
}

// expiry is the offset below which those may have lost tombstones, or 0. It holds while the partition has the same epoch and
// Removals.Tombstones.
type expiry struct {
	epoch      record.Epoch
	tombstones uint64
	below      record.Offset
}

// ExpiryWarning returns a warning if deleted rows may have returned in a table, or "". It does not look whether the rows were written
// again, and may only sample the keys; see ScatterWarning. ends are by partition. It blocks.
func (x *Indexes) ExpiryWarning(ctx context.Context, table source.Source, ends []broker.OffsetAnswer) string {
	t, _ := x.Port.Topic(x.Who, broker.TopicRef{Name: table.Topic}) // a missing topic has no rows
	s := &Scanner{
		Port: x.Port, Who: x.Who, Topics: map[string]broker.Topic{table.Topic: t}, Owner: noOwner{}, Indexes: x,
		Memory: querymemory.FromContext(ctx), extents: map[string][]extent{table.Topic: make([]extent, len(ends))}, // for a cursor to update
	}
	p := s.placement(table.Topic)
	lost := s.losses(ctx, table, p, ends, func() source.Misfits { return s.sampleMisfits(ctx, table.Topic) })
	if len(lost) == 0 {
		return ""
	}
	return expiryWarning(table.Topic, p, lost)
}

// ScatterWarning is for a table that has not grown, and has lost tombstones. It reads all keys, and returns a warning unless a common
// partitioner explains them. It blocks.
func (x *Indexes) ScatterWarning(ctx context.Context, table source.Source) (string, error) {
	t, err := x.Port.Topic(x.Who, broker.TopicRef{Name: table.Topic})
	if err != nil || table.Hashed || len(t.Partitions) < 2 {
		return "", err
	}
	s := &Scanner{Port: x.Port, Who: x.Who, Topics: map[string]broker.Topic{t.Name: t}, Indexes: x}
	if m, err := s.allMisfits(ctx, t.Name); err != nil || !m.All() {
		return "", err
	}
	var lost []source.Version
	for number, end := range StableEnds(ctx, x.Port, x.Who, t.Name, 0, len(t.Partitions)) {
		lost = append(lost, source.Version{Partition: int32(number), Offset: int64(end.Offset) - 1})
	}
	return expiryWarning(t.Name, s.placement(t.Name), lost), nil
}

// ReturnedRows returns the warning of expired tombstones that a scan of a table's current rows would give, or "". It is for readers of
// the table's records, and scans only after a loss. It blocks.
func (s *Scanner) ReturnedRows(ctx context.Context, table source.Source) (string, error) {
	if len(s.Topics[table.Topic].Partitions) < 2 {
		return "", nil
	}
	s = s.inspector()
	defer s.Close()
	err := s.Locate(ctx, table.Topic)
	if err != nil {
		return "", err
	}
	lost := s.losses(ctx, table, s.placement(table.Topic), s.located[table.Topic].ends, func() (m source.Misfits) {
		m, err = s.allMisfits(ctx, table.Topic)
		return m
	})
	if err != nil || len(lost) == 0 {
		return "", err
	}
	t, err := s.inspect(ctx, table)
	if err != nil {
		return "", err
	}
	return t.returned, nil
}

// expiryWarning also has the ends recorded that its remedy needs.
func expiryWarning(topic string, p source.Placement, lost []source.Version) string {
	if p.DropsTombstones() {
		return source.TombstoneWarning(topic)
	}
	for _, last := range lost {
		p.RecordEndsAfter(last)
	}
	return source.ExpiredWarning(topic)
}

func (s *Scanner) sampleMisfits(ctx context.Context, topic string) source.Misfits {
	tail := Tail{Port: s.Port, Who: s.Who, Memory: s.Memory, Offsets: scatterSample, Timeout: stableEndsWait}
	newest, _ := tail.Misfits(ctx, s.Topics[topic]) // the reader itself meets an error of the topic
	tail.Oldest = true
	oldest, _ := tail.Misfits(ctx, s.Topics[topic]) // likewise
	return newest | oldest
}

func (s *Scanner) allMisfits(ctx context.Context, topic string) (source.Misfits, error) {
	whole := Tail{Port: s.Port, Who: s.Who, Memory: s.Memory, Offsets: math.MaxInt64, Oldest: true, Timeout: stableEndsWait}
	return whole.Misfits(ctx, s.Topics[topic])
}

// losses returns, for each partition that has one, the last record that may have been a tombstone of a row in another partition. It calls
// misfits only for a topic that has not grown, and has lost tombstones.
func (s *Scanner) losses(
	ctx context.Context, table source.Source, p source.Placement, ends []broker.OffsetAnswer, misfits func() source.Misfits,
) []source.Version {
	since := func(start func(number int) record.Offset) (lost []source.Version) {
		for number, end := range ends {
			r := expiryRange{partition{table.Topic, record.Partition(number)}, s.Topics[table.Topic].ID, start(number)}
			if below := s.lostBelow(ctx, r, end, p.Compacted); below > r.since {
				lost = append(lost, source.Version{Partition: int32(number), Offset: int64(below) - 1})
			}
		}
		return lost
	}
	grown := len(p.GrownFrom) > 0
	if !grown && (p.Partitions < 2 || table.Hashed) {
		return nil
	}
	ever := since(func(int) record.Offset { return 0 })
	switch {
	case len(ever) == 0, !grown && !misfits().All():
		return nil
	case !grown, !table.Hashed && s.scatteredBeforeGrowth(ctx, table.Topic, p):
		return ever
	}
	return since(func(number int) record.Offset { return endAtGrowth(p, int(p.GrownFrom[0]), number) })
}

// scatteredBeforeGrowth reports whether no common partitioner explains the records from before a topic's first growth. It is also true if
// they cannot be read.
func (s *Scanner) scatteredBeforeGrowth(ctx context.Context, topic string, p source.Placement) bool {
	from, id := int(p.GrownFrom[0]), s.Topics[topic].ID
	if from == 1 || s.Indexes == nil {
		return false
	}
	if was, ok := s.Indexes.scattered.Load(id); ok {
		return was.(bool)
	}
	reader := s.inspector()
	if reader.Locate(ctx, topic) != nil {
		return true
	}
	cursors := reader.cursors(topic, fetchBytes)
	defer closeAll(cursors)
	var m source.Misfits
	for number, c := range cursors {
		for c.end = min(c.end, endAtGrowth(p, from, number)); !m.All() && c.next(ctx); {
			m = m.With(c.Key, int32(number), from)
		}
		if c.err != nil {
			return true
		}
	}
	s.Indexes.scattered.Store(id, m.All())
	return m.All()
}

// endAtGrowth returns an offset below which a partition was written before its topic got more than a number of partitions.
func endAtGrowth(p source.Placement, from, number int) (end record.Offset) {
	for _, e := range p.Ends {
		if number < len(e.Before) && len(e.Before) <= from {
			end = max(end, e.Before[number])
		}
	}
	return end
}

// mayBeRestored reports whether the leader epochs of a partition have the gap that a restore or a recovery leaves.
func mayBeRestored(end broker.OffsetAnswer) bool { return end.Epoch >= history.Gap }

func mayHaveExpired(end broker.OffsetAnswer) bool {
	return !end.Removals.Known || end.Removals.Tombstones > 0 || mayBeRestored(end)
}

// lostBelow returns the offset below which a partition may have lost tombstones, or at most r.since. If the partition does not tell, that
// is its end.
func (s *Scanner) lostBelow(ctx context.Context, r expiryRange, end broker.OffsetAnswer, compacted bool) record.Offset {
	switch {
	case end.Err != nil && compacted:
		return math.MaxInt64
	case end.Offset <= r.since, end.Removals.Tombstones == 0 && (!compacted || !mayHaveExpired(end)):
		return 0
	case !end.Removals.Known, s.Indexes == nil, s.Indexes.Fence == nil:
		return end.Offset
	}
	now := expiry{epoch: end.Epoch, tombstones: end.Removals.Tombstones}
	if stored, ok := s.Indexes.expiries.Load(r); ok {
		if was := stored.(expiry); was.epoch == now.epoch && was.tombstones == now.tombstones {
			return was.below
		}
	}
	err := s.retry(ctx, func() (err error) {
		if now.below, err = s.expiredBelow(ctx, r); err != nil || !mayBeRestored(end) {
			return err
		}
		restored, err := s.restoredGapBelow(ctx, r, end)
		now.below = max(now.below, restored)
		return err
	})
	if err != nil {
		return end.Offset
	}
	s.Indexes.expiries.Store(r, now)
	return now.below
}

func (s *Scanner) expiredBelow(ctx context.Context, r expiryRange) (record.Offset, error) {
	look := broker.Fence{Who: s.Indexes.Who, Topic: r.topic, Partition: r.number, OnlyLook: true, Deadline: time.Now().Add(stableEndsWait)}
	is, err := broker.Await(ctx, func(done func(broker.Fenced)) { s.Indexes.Fence(look, done) })
	if err != nil {
		return 0, err
	}
	if is.Tombstones <= is.Start { // a lost start has its own warning
		return 0, is.Err
	}
	return is.Tombstones, is.Err
}

// restoredGapBelow returns where the last restore ends if records are missing before that, or 0. A fetch with an epoch from before the
// restore is told where that epoch ends (KIP-595).
func (s *Scanner) restoredGapBelow(ctx context.Context, r expiryRange, end broker.OffsetAnswer) (record.Offset, error) {
	f, err := awaitFetch(ctx, s.Port, broker.Fetch{
		Who: s.Who, MaxBytes: 1, Deadline: time.Now().Add(stableEndsWait),
		Partitions: []broker.FetchPartition{{
			Topic: r.topic, TopicID: r.id, Partition: r.number, From: end.Offset, MaxBytes: 1,
			Epoch: record.NoEpoch, LastEpoch: end.Epoch - history.MinGap,
		}},
	})
	if err != nil {
		return 0, err
	}
	if f.Release != nil {
		defer f.Release()
	}
	got := f.Partitions[0]
	if got.Err != nil {
		return 0, got.Err
	}
	c := &cursor{partition: r.partition, of: s, from: max(r.since, got.LogStart), end: end.Offset, maxBytes: fetchBytes}
	if got.Diverging != nil {
		c.end = min(c.end, got.Diverging.End)
	}
	defer c.close()
	for !c.gap && c.next(ctx) {
	}
	if !c.gap {
		return 0, c.err
	}
	return c.end, c.err
}

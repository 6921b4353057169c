package scan

// Compaction works within a partition. If it removes a tombstone that was written after a growth, the key's older row in another partition
// returns, and raising delete.retention.ms afterwards does not undo that. So each partition is asked whether it has lost tombstones from
// the offset on at which it ended when the topic grew:
//
//   - Its leader knows the offset below which tombstones have expired.
//   - A backup does not keep that offset. Among restored records, each missing one may have been a tombstone.
//
// Example: partition 1 ends at 40 when its topic grows from 2 to 3. Tombstones that have expired below its offset 30 are harmless. Once
// those below 50 have, all rows from before the growth are in doubt.

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// expiryRange is the records of a partition from an offset on.
type expiryRange struct {
	partition
	id    record.TopicID
	since record.Offset
}

// expiry is whether those have lost tombstones. It holds while the partition has the same epoch and Removals.Tombstones.
type expiry struct {
	epoch      record.Epoch
	tombstones uint64
	lost       bool
}

// UncoveredBelow is for a topic whose delete.retention.ms was raised too late. It returns the highest earlier count of partitions such that
// tombstones from after that growth may be lost, or 0. Rows from before that growth may have been deleted. ends are by partition. It
// blocks.
func (x *Indexes) UncoveredBelow(ctx context.Context, topic string, ends []broker.OffsetAnswer) int {
	t, _ := x.Port.Topic(x.Who, broker.TopicRef{Name: topic}) // a missing topic has not grown
	s := &Scanner{
		Port: x.Port, Who: x.Who, Topics: map[string]broker.Topic{topic: t}, Owner: noOwner{}, Indexes: x, Memory: querymemory.FromContext(ctx),
	}
	s.extents = map[string][]extent{topic: make([]extent, len(ends))} // for a cursor to update
	return s.uncoveredBelow(ctx, topic, s.placement(topic), ends)
}

func (s *Scanner) uncoveredBelow(ctx context.Context, topic string, p source.Placement, ends []broker.OffsetAnswer) (count int) {
	if p.DropsTombstones() { // which has its own warning
		return 0
	}
	for _, from := range p.GrownFrom {
		for number, end := range ends {
			r := expiryRange{partition{topic, record.Partition(number)}, s.Topics[topic].ID, endAtGrowth(p, int(from), number)}
			hadAllRows := from == 1 && number == 0 // so compaction has removed the older rows too
			if !hadAllRows && s.mayHaveLostTombstones(ctx, r, end, p.Compacted) {
				count = int(from)
				break
			}
		}
	}
	return count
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

// mayHaveLostTombstones is also true if the partition does not tell.
func (s *Scanner) mayHaveLostTombstones(ctx context.Context, r expiryRange, end broker.OffsetAnswer, compacted bool) bool {
	switch {
	case end.Err == nil && end.Offset <= r.since:
		return false
	case !end.Removals.Known:
		return compacted
	case end.Removals.Tombstones == 0 && (!compacted || !mayBeRestored(end)):
		return false
	case end.Removals.Tombstones > 0 && r.since == 0, s.Indexes == nil:
		return true
	}
	now := expiry{epoch: end.Epoch, tombstones: end.Removals.Tombstones}
	if stored, ok := s.Indexes.expiries.Load(r); ok {
		if was := stored.(expiry); was.epoch == now.epoch && was.tombstones == now.tombstones {
			return was.lost
		}
	}
	err := s.retry(ctx, func() (err error) {
		if now.lost, err = s.hasExpiredSince(ctx, r); err == nil && !now.lost && mayBeRestored(end) {
			now.lost, err = s.hasRestoredGap(ctx, r, end)
		}
		return err
	})
	if err != nil {
		return true
	}
	s.Indexes.expiries.Store(r, now)
	return now.lost
}

func (s *Scanner) hasExpiredSince(ctx context.Context, r expiryRange) (bool, error) {
	look := broker.Fence{Who: s.Indexes.Who, Topic: r.topic, Partition: r.number, OnlyLook: true, Deadline: time.Now().Add(stableEndsWait)}
	is, err := broker.Await(ctx, func(done func(broker.Fenced)) { s.Indexes.Fence(look, done) })
	if err != nil {
		return false, err
	}
	return is.Tombstones > max(r.since, is.Start), is.Err
}

// hasRestoredGap reports whether records are missing before the last restore. A fetch with an epoch from before the restore is told where
// that epoch ends (KIP-595).
func (s *Scanner) hasRestoredGap(ctx context.Context, r expiryRange, end broker.OffsetAnswer) (bool, error) {
	f, err := awaitFetch(ctx, s.Port, broker.Fetch{
		Who: s.Who, MaxBytes: 1, Deadline: time.Now().Add(stableEndsWait),
		Partitions: []broker.FetchPartition{{
			Topic: r.topic, TopicID: r.id, Partition: r.number, From: end.Offset, MaxBytes: 1,
			Epoch: record.NoEpoch, LastEpoch: end.Epoch - history.MinGap,
		}},
	})
	if err != nil {
		return false, err
	}
	if f.Release != nil {
		defer f.Release()
	}
	got := f.Partitions[0]
	if got.Err != nil {
		return false, got.Err
	}
	c := &cursor{partition: r.partition, of: s, from: max(r.since, got.LogStart), end: end.Offset, maxBytes: fetchBytes}
	if got.Diverging != nil {
		c.end = min(c.end, got.Diverging.End)
	}
	defer c.close()
	for !c.gap && c.next(ctx) {
	}
	return c.gap, c.err
}

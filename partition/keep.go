package partition

// The append of a mirror keeps the offsets and times of its batches. Its entry spans from the log's end to its last batch, gaps included,
// as entries do after compaction. So neither readers nor the store can tell it from those. For a log that ends at 3:
//
//	batches [5..6] [9..9], ExpectEnd 3   →   an entry with Base 3 and Last 9; the log ends at 10

import (
	"math"

	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// MirrorProducer is the producer whose Fence shuts out appends with an older Append.KeepEpoch. No batch has it.
const MirrorProducer = producer.Mirror

// MaxKeptOffset is the highest offset that an append may keep. It leaves room for all that can be written after it.
const MaxKeptOffset record.Offset = math.MaxInt64 / 2

// checkKept is checkRecords for Append.Keep. checkEnd follows, and makes sure that the expected end is the real one.
func (r *Replica) checkKept(p pending, payload []byte) error {
	if fence := r.producers.MirrorFence(); p.keepEpoch < fence {
		return fault.New(fault.ProducerFenced, "%s takes no copies of epoch %d: a promotion has fenced it at %d", r.cfg.Name, p.keepEpoch, fence)
	}
	for next, rest := *p.expected, payload; len(rest) > 0; {
		b, after, err := record.Next(rest)
		switch {
		case err != nil:
			return err
		case b.Control() || b.Transactional() || b.ProducerID() != record.NoProducer:
			return fault.New(fault.InvalidRecord, "the copied batch at offset %d has a producer or belongs to a transaction", b.BaseOffset())
		case b.BaseOffset() < next:
			return fault.New(fault.InvalidRecord, "the copied batch at offset %d begins before offset %d", b.BaseOffset(), next)
		case b.LastOffsetDelta() < 0 || b.BaseOffset() > MaxKeptOffset-record.Offset(b.LastOffsetDelta()):
			return fault.New(fault.InvalidRecord, "the copied batch at offset %d does not end within the offsets of a log", b.BaseOffset())
		}
		next, rest = b.LastOffset()+1, after
	}
	return nil
}

// placeKept is place for Append.Keep. Only the leader epoch changes: consumers compare it with the terms of this log.
func (r *Replica) placeKept(payload []byte) {
	e := &r.gather.entry
	for rest := payload; len(rest) > 0; r.gather.batches++ {
		b, after, err := record.Next(rest)
		if err != nil {
			must(false, "a checked batch does not parse: %v", err)
		}
		b.SetLeaderEpoch(record.Epoch(r.term))
		e.Last, e.MaxTimestampMs, rest = b.LastOffset(), max(e.MaxTimestampMs, b.MaxTimestampMs()), after
	}
}

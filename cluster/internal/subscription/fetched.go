package subscription

import (
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/subscription/member"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// fetched is a fetch response with its buffers, which are released when all of its records have been freed.
type fetched struct {
	token     uint64
	committed bool
	answer    broker.Fetched
	parts     []member.Fetched
	left      atomic.Int64
}

// input converts the response to an input of the core.
func (f *fetched) input() member.Input {
	f.parts = make([]member.Fetched, len(f.answer.Partitions))
	for i, p := range f.answer.Partitions {
		m := member.Fetched{Readable: p.HighWatermark, HighWatermark: p.HighWatermark, LogStart: p.LogStart, Err: p.Err}
		if f.committed {
			m.Readable = p.LastStable
		}
		if p.Pending { // the lack of batches is no gap
			m.Readable = -1
		}
		if p.Err == nil {
			var err error
			if m.Bytes, m.Next, err = offsetsOf(p.Batches); err != nil {
				m = member.Fetched{Err: fault.New(fault.CorruptRecord, "a batch that was read: %w", err)}
			}
		}
		f.parts[i] = m
	}
	return member.Answered{Token: f.token, Answer: f.parts}
}

// expect counts the records that the client will get. If there are none, the buffers are released now.
func (f *fetched) expect(tells []member.Tell) {
	n := int64(0)
	for _, t := range tells {
		if t.Event == nil {
			n++
		}
	}
	f.left.Store(n)
	if n == 0 {
		f.answer.Release()
	}
}

// records builds the client's event for one partition.
func (f *fetched) records(d member.Delivery) client.GroupRecords {
	p := f.parts[d.Index]
	return client.GroupRecords{
		Topic: d.Partition.Topic, TopicID: d.Partition.ID, Partition: d.Partition.Number, From: d.From, Next: d.Next,
		HighWatermark: p.HighWatermark, LogStart: p.LogStart, Batches: f.answer.Partitions[d.Index].Batches,
		Bytes: p.Bytes, PositionID: d.PositionID, Free: f.free,
	}
}

func (f *fetched) free() {
	if f.left.Add(-1) == 0 {
		f.answer.Release()
	}
}

// offsetsOf returns the size and the end offset of a run of batches, which come unchanged from the broker.
func offsetsOf(batches [][]byte) (bytes int, next record.Offset, err error) {
	for _, raw := range batches {
		bytes += len(raw)
		for len(raw) > 0 {
			b, rest, err := record.Next(raw)
			if err != nil {
				return bytes, next, err
			}
			next, raw = b.LastOffset()+1, rest
		}
	}
	return bytes, next, nil
}

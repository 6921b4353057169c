package broker

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// ListOffsets implements Port. The ends of a log come from the view; a search by time, or for the largest one,
// reads the log on the pool, and ends at the deadline.
func (b *Broker) ListOffsets(_ Who, q []OffsetQuery, deadline time.Time, done func([]OffsetAnswer)) {
	out := make([]OffsetAnswer, len(q))
	searches := make(map[int]*timeSearch)
	for i, query := range q {
		v, at, err := b.view(query.Topic, record.TopicID{}, query.Partition, query.Epoch)
		if err == nil && v.LeaderReplica != 0 && v.LeaderReplica != v.Replica {
			err = fault.New(fault.NotLeader, "this node is a follower of %s/%d, and only the leader knows where the log ends",
				query.Topic, query.Partition).WithHint("refresh the metadata and ask the leader")
		}
		switch {
		case err != nil:
			out[i] = OffsetAnswer{Offset: -1, TimestampMs: -1, Epoch: record.NoEpoch, Err: err}
		case query.TimestampMs < 0 && query.TimestampMs != TimestampMax:
			out[i] = logEnd(v, query)
			out[i].Tiering = b.tiering(query, v)
		default:
			log := remotelog.Log{Topic: query.Topic, Partition: query.Partition, View: v, Latest: at.View}
			searches[i] = &timeSearch{b: b, query: query, deadline: deadline, log: log}
		}
	}
	if len(searches) == 0 {
		done(out)
		return
	}
	var left atomic.Int64
	left.Store(int64(len(searches)))
	for i, s := range searches {
		job := &logJob{b: b, deadline: deadline, step: s.step, done: func(err error) {
			out[i] = s.response(err)
			if left.Add(-1) == 0 {
				done(out)
			}
		}}
		job.submit()
	}
}

// logEnd answers what needs no search: earliest and latest, and the borders of tiered storage. LATEST is
// refused until the leader has committed an entry of its own term: before that its watermark may still be behind
// what a former leader acknowledged.
func logEnd(v *segment.View, q OffsetQuery) OffsetAnswer {
	a := OffsetAnswer{Offset: -1, TimestampMs: -1, Epoch: v.Epoch, EndUnknown: v.EndUnknown && q.TimestampMs == TimestampLatest}
	switch {
	case q.TimestampMs == TimestampEarliest:
		a.Offset, a.Epoch = v.Earliest(), epochAt(v, v.Earliest())
	case q.TimestampMs == TimestampEarliestLocal:
		a.Offset, a.Epoch = v.LogStart, epochAt(v, v.LogStart)
	case q.TimestampMs == TimestampLatestTiered && !v.Remote.Empty():
		a.Offset, a.Epoch = v.Remote.End()-1, epochAt(v, v.Remote.End()-1)
	case q.TimestampMs == TimestampEarliestPending && v.Remote != nil && v.Remote.Enabled:
		a.Offset, a.Epoch = v.Remote.End(), epochAt(v, v.Remote.End())
	case q.TimestampMs == TimestampLatestTiered || q.TimestampMs == TimestampEarliestPending:
		a.Epoch = record.NoEpoch
	case q.TimestampMs != TimestampLatest:
		a.Err = fault.New(fault.InvalidRequest, "timestamp %d has no meaning in this version", q.TimestampMs).
			WithHint("ask for a time, or for -1 (latest), -2 (earliest) or -3 (that of the largest timestamp)")
	case !v.Ready:
		a.Err = fault.New(fault.OffsetNotAvailable, "the leader of partition %d is not established yet", q.Partition).
			WithHint("retry in a moment")
	case q.ReadCommitted:
		a.Offset, a.CompactionEnd, a.Removals = v.LastStable, new(v.CompactionEnd), removalsOf(v)
	default:
		a.Offset, a.CompactionEnd, a.Uncommitted = v.HighWatermark, new(v.CompactionEnd), int64(max(v.LogEnd-v.HighWatermark, 0))
	}
	return a
}

package relay

// The second form of the reads of streams and queues; see protobuf.go. Each JetStream get is a Find. DescribeQueues is frequent because
// the authorizer looks up a transient queue for each call of a client without an ACL on it.

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

func findToProto(q ofStream[stream.Find], now time.Time) *peerv1.FindRecordsRequest {
	f := q.request
	return &peerv1.FindRecordsRequest{
		Call: atToProto(q.at, now),
		By:   uint32(f.By), Offset: int64(f.Offset), Time: timeToProto(f.Time), Filters: f.Filters, Limit: int64(f.Limit),
	}
}

func findFromProto(p *peerv1.FindRecordsRequest, now time.Time) ofStream[stream.Find] {
	return ofStream[stream.Find]{atFromProto(p.Call, now), stream.Find{
		By: stream.FindBy(p.By), Offset: record.Offset(p.Offset), Time: timeFromProto(p.Time), Filters: p.Filters, Limit: int(p.Limit),
	}}
}

func describeQueuesToProto(q ofStream[stream.DescribeQueues], now time.Time) *peerv1.DescribeQueuesRequest {
	d := q.request
	return &peerv1.DescribeQueuesRequest{
		Call: atToProto(q.at, now), Name: d.Name, Skip: int64(d.Skip), Limit: int64(d.Limit), Oldest: int64(d.Oldest),
	}
}

func describeQueuesFromProto(p *peerv1.DescribeQueuesRequest, now time.Time) ofStream[stream.DescribeQueues] {
	return ofStream[stream.DescribeQueues]{atFromProto(p.Call, now), stream.DescribeQueues{
		Name: p.Name, Skip: int(p.Skip), Limit: int(p.Limit), Oldest: int(p.Oldest),
	}}
}

func queuesToProto(a stream.Queues, _ time.Time) *peerv1.DescribeQueuesResponse {
	number := func(o record.Offset) int64 { return int64(o) }
	return &peerv1.DescribeQueuesResponse{
		Queues: mapped(a.Queues, queueToProto), Total: int64(a.Total), Exhausted: mapped(a.Exhausted, number), Chosen: mapped(a.Chosen, number),
	}
}

func queuesFromProto(p *peerv1.DescribeQueuesResponse, _ time.Time) stream.Queues {
	offset := func(n int64) record.Offset { return record.Offset(n) }
	return stream.Queues{
		Queues: mapped(p.Queues, queueFromProto), Total: int(p.Total), Exhausted: mapped(p.Exhausted, offset), Chosen: mapped(p.Chosen, offset),
	}
}

func queueToProto(d queue.Description) *peerv1.QueueDescription {
	return &peerv1.QueueDescription{
		Name: d.Name, Config: queueConfigToProto(d.Config), Created: timeToProto(d.Created),
		Delivered: positionToProto(d.Delivered), Floor: positionToProto(d.Floor),
		Pending: d.Pending, Delayed: int64(d.Delayed), Out: int64(d.Out), Redelivered: int64(d.Redelivered), GivenUp: d.GivenUp,
		Waiting: int64(d.Waiting), Bound: d.Bound, Dropped: d.Dropped, Removed: d.Removed,
		End: int64(d.End), MemberBusy: d.MemberBusy, SnapshotEnd: int64(d.SnapshotEnd), Hold: string(d.Hold), Detail: d.Detail,
		PinId: d.Pin.ID, PinnedSince: timeToProto(d.Pin.Since),
		Oldest: mapped(d.Oldest, func(o queue.Out) *peerv1.QueueDescription_Out {
			return &peerv1.QueueDescription_Out{
				Offset: int64(o.Offset), Count: int64(o.Count), Since: timeToProto(o.Since), Due: timeToProto(o.Due), Holder: o.Holder,
			}
		}),
	}
}

func queueFromProto(p *peerv1.QueueDescription) queue.Description {
	return queue.Description{
		Name: p.Name, Config: queueConfigFromProto(p.Config), Created: timeFromProto(p.Created),
		Delivered: positionFromProto(p.Delivered), Floor: positionFromProto(p.Floor),
		Pending: p.Pending, Delayed: int(p.Delayed), Out: int(p.Out), Redelivered: int(p.Redelivered), GivenUp: p.GivenUp,
		Waiting: int(p.Waiting), Bound: p.Bound, Losses: queue.Losses{Dropped: p.Dropped, Removed: p.Removed},
		End: record.Offset(p.End), MemberBusy: p.MemberBusy, SnapshotEnd: record.Offset(p.SnapshotEnd),
		Hold: queue.Hold(p.Hold), Detail: p.Detail, Pin: queue.Pin{ID: p.PinId, Since: timeFromProto(p.PinnedSince)},
		Oldest: mapped(p.Oldest, func(o *peerv1.QueueDescription_Out) queue.Out {
			return queue.Out{
				Offset: record.Offset(o.Offset), Count: int(o.Count), Since: timeFromProto(o.Since), Due: timeFromProto(o.Due), Holder: o.Holder,
			}
		}),
	}
}

func queueConfigToProto(c queue.Config) *peerv1.QueueConfig {
	return &peerv1.QueueConfig{
		Filters: c.Filters, Start: uint32(c.Start), StartOffset: int64(c.StartOffset), StartTime: timeToProto(c.StartTime),
		Acks: uint32(c.Acks), AckWaitNs: int64(c.AckWait), BackoffNs: mapped(c.Backoff, time.Duration.Nanoseconds),
		MaxDeliveries: int64(c.MaxDeliveries), DeadLetters: c.DeadLetters, MaxOut: int64(c.MaxOut), MaxWaiting: int64(c.MaxWaiting),
		PausedUntil: timeToProto(c.PausedUntil), IdleNs: int64(c.Idle), Transient: c.Transient,
		Client: c.Client, Share: shareToProto(c.Share),
	}
}

func queueConfigFromProto(p *peerv1.QueueConfig) queue.Config {
	if p == nil {
		return queue.Config{}
	}
	backoff := mapped(p.BackoffNs, func(ns int64) time.Duration { return time.Duration(ns) })
	return queue.Config{
		Filters: p.Filters, Start: queue.Start(p.Start), StartOffset: record.Offset(p.StartOffset), StartTime: timeFromProto(p.StartTime),
		Acks: queue.Acks(p.Acks), AckWait: time.Duration(p.AckWaitNs), Backoff: backoff,
		MaxDeliveries: int(p.MaxDeliveries), DeadLetters: p.DeadLetters, MaxOut: int(p.MaxOut), MaxWaiting: int(p.MaxWaiting),
		PausedUntil: timeFromProto(p.PausedUntil), Idle: time.Duration(p.IdleNs), Transient: p.Transient,
		Client: p.Client, Share: shareFromProto(p.Share),
	}
}

func shareToProto(s queue.Share) *peerv1.QueueConfig_Share {
	if s == (queue.Share{}) { // only the queues of share groups have one
		return nil
	}
	settings := s.Settings
	return &peerv1.QueueConfig_Share{
		Group: s.Group, Unindexed: s.Unindexed,
		LockDurationNs: int64(settings.LockDuration), DeliveryLimit: int64(settings.DeliveryLimit), MaxLocks: int64(settings.MaxLocks),
		ReadCommitted: settings.ReadCommitted, DeadLetters: settings.DeadLetters, CopyRecords: settings.CopyRecords,
	}
}

func shareFromProto(p *peerv1.QueueConfig_Share) queue.Share {
	if p == nil {
		return queue.Share{}
	}
	return queue.Share{Group: p.Group, Unindexed: p.Unindexed, Settings: queue.ShareSettings{
		LockDuration: time.Duration(p.LockDurationNs), DeliveryLimit: int(p.DeliveryLimit), MaxLocks: int(p.MaxLocks),
		ReadCommitted: p.ReadCommitted, DeadLetters: p.DeadLetters, CopyRecords: p.CopyRecords,
	}}
}

func positionToProto(at queue.Position) *peerv1.QueueDescription_Position {
	return &peerv1.QueueDescription_Position{Next: int64(at.Next), Sequence: at.Sequence, At: timeToProto(at.At)}
}

func positionFromProto(p *peerv1.QueueDescription_Position) queue.Position {
	return queue.Position{Next: record.Offset(p.GetNext()), Sequence: p.GetSequence(), At: timeFromProto(p.GetAt())}
}

// atToProto needs no value for a missing deadline: askStream gives every request one.
func atToProto(at broker.At, now time.Time) *peerv1.StreamCall {
	return &peerv1.StreamCall{
		Caller: whoToProto(at.Who), TimeoutNs: int64(at.Deadline.Sub(now)),
		Topic: at.Topic, TopicId: topicIDToProto(at.TopicID), Partition: int32(at.Partition),
	}
}

func atFromProto(p *peerv1.StreamCall, now time.Time) broker.At {
	return broker.At{
		Who: whoFromProto(p.GetCaller()), Deadline: now.Add(bounded(time.Duration(p.GetTimeoutNs()))),
		Topic: p.GetTopic(), TopicID: topicIDFromProto(p.GetTopicId()), Partition: record.Partition(p.GetPartition()),
	}
}

// timeToProto does not use UnixNano, which ends in the year 2262: a client may search a stream from any time.
func timeToProto(t time.Time) *peerv1.Instant {
	if t.IsZero() {
		return nil
	}
	_, offset := t.Zone()
	return &peerv1.Instant{UnixS: t.Unix(), Nanos: int32(t.Nanosecond()), ZoneOffsetS: int32(offset)}
}

func timeFromProto(p *peerv1.Instant) time.Time {
	if p == nil {
		return time.Time{}
	}
	t := time.Unix(p.UnixS, int64(p.Nanos))
	if p.ZoneOffsetS == 0 {
		return t.UTC()
	}
	return t.In(time.FixedZone("", int(p.ZoneOffsetS)))
}

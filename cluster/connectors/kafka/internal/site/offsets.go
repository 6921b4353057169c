package site

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Values of the protocol.
const (
	readUncommitted, readCommitted int8  = 0, 1
	latest, earliest               int64 = -1, -2
)

// ErrOmitted is the error of a partition that a response should have named.
var ErrOmitted = errors.New("the other cluster has left the partition out of its response")

// Offsets are those of a partition of the other cluster.
type Offsets struct {
	Start  record.Offset
	Stable record.Offset // the last stable offset: where the oldest open transaction begins, or End
	End    record.Offset // the high watermark
	Err    error
}

type partitionName struct {
	topic  string
	number int32
}

// ListOffsets returns the offsets of the partitions with these names and numbers, in order. It sends three requests to each leader. A
// broker that is down fails only its partitions, but delays the result for some seconds.
func ListOffsets(ctx context.Context, source *kgo.Client, parts []mirror.Partition) []Offsets {
	found := make(map[partitionName]*Offsets, len(parts))
	for _, p := range parts {
		found[partitionName{p.Topic, int32(p.Number)}] = &Offsets{}
	}
	// Offsets only grow, so this order keeps Start ≤ Stable ≤ End.
	listOne(ctx, source, found, earliest, readUncommitted, func(o *Offsets, at record.Offset) { o.Start = at })
	listOne(ctx, source, found, latest, readCommitted, func(o *Offsets, at record.Offset) { o.Stable = at })
	listOne(ctx, source, found, latest, readUncommitted, func(o *Offsets, at record.Offset) { o.End = at })
	all := make([]Offsets, len(parts))
	for i, p := range parts {
		all[i] = *found[partitionName{p.Topic, int32(p.Number)}]
	}
	return all
}

// listOne asks for one kind of offset of the partitions that have no error yet.
func listOne(
	ctx context.Context, source *kgo.Client, found map[partitionName]*Offsets, which int64, isolation int8, set func(*Offsets, record.Offset),
) {
	byTopic := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for name, o := range found {
		if o.Err == nil {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp, o.Err = name.number, which, ErrOmitted
			byTopic[name.topic] = append(byTopic[name.topic], p)
		}
	}
	if len(byTopic) == 0 {
		return
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}
	for _, shard := range source.RequestSharded(ctx, req) {
		if shard.Err != nil {
			failShard(found, shard)
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				o := found[partitionName{t.Topic, p.Partition}]
				if o == nil {
					continue
				}
				if o.Err = kerr.ErrorForCode(p.ErrorCode); o.Err == nil && p.Offset < 0 {
					o.Err = kerr.OffsetNotAvailable
				}
				set(o, record.Offset(p.Offset))
			}
		}
	}
}

func failShard(found map[partitionName]*Offsets, shard kgo.ResponseShard) {
	req, ok := shard.Req.(*kmsg.ListOffsetsRequest)
	if !ok {
		return
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if o := found[partitionName{t.Topic, p.Partition}]; o != nil {
				o.Err = shard.Err
			}
		}
	}
}

// StableOffset returns the last stable offset of one partition, with one request.
func StableOffset(ctx context.Context, source *kgo.Client, p mirror.Partition) (record.Offset, error) {
	var o Offsets
	found := map[partitionName]*Offsets{{p.Topic, int32(p.Number)}: &o}
	listOne(ctx, source, found, latest, readCommitted, func(o *Offsets, at record.Offset) { o.Stable = at })
	return o.Stable, o.Err
}

package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// The ListOffsets timestamps for the start and the end of a log.
const (
	latest   = -1
	earliest = -2
)

// Bounds implements host.Records.
func (p *Port) Bounds(_ caller.Who, parts []host.Partition, deadline time.Time, done func([]host.Bounds)) {
	p.start(deadline, func(ctx context.Context) { done(p.bounds(ctx, parts)) })
}

// bounds requests the offsets from the lowest to the highest, so that they are consistent: all of them only grow.
func (p *Port) bounds(ctx context.Context, parts []host.Partition) []host.Bounds {
	start, noStart := p.offsets(ctx, parts, earliest, 0)
	stable, noStable := p.offsets(ctx, parts, latest, readCommitted)
	end, noEnd := p.offsets(ctx, parts, latest, 0)
	out := make([]host.Bounds, len(parts))
	for i := range out {
		out[i] = host.Bounds{
			Start: start[i].offset, Stable: stable[i].offset, End: end[i].offset, Growth: end[i].growth,
			Err: cmp.Or(noStart[i], noStable[i], noEnd[i]),
		}
	}
	return out
}

// OffsetsAt implements host.Times.
func (p *Port) OffsetsAt(_ caller.Who, parts []host.Partition, t, deadline time.Time, done func([]host.OffsetAt)) {
	p.start(deadline, func(ctx context.Context) {
		found, errs := p.offsets(ctx, parts, t.UnixMilli(), 0)
		out := make([]host.OffsetAt, len(parts))
		for i := range out {
			out[i] = host.OffsetAt{Offset: found[i].offset, Err: errs[i]}
		}
		done(out)
	})
}

var _ host.Times = (*Port)(nil)

type listedOffset struct {
	offset record.Offset
	growth placement.Growth
}

func offsetOf(a kmsg.ListOffsetsResponseTopicPartition) listedOffset {
	listed := listedOffset{offset: record.Offset(a.Offset)}
	a.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == jobreport.GrowthTag && len(value) >= 16 {
			listed.growth = placement.Growth{At: record.Offset(binary.BigEndian.Uint64(value)), From: int(binary.BigEndian.Uint32(value[8:]))}
			listed.growth.To = int(binary.BigEndian.Uint32(value[12:]))
			for ends := value[16:]; len(ends) >= 12; ends = ends[12:] {
				listed.growth.Counts = append(listed.growth.Counts, int(binary.BigEndian.Uint32(ends[8:])))
				listed.growth.Ends = append(listed.growth.Ends, record.Offset(binary.BigEndian.Uint64(ends)))
			}
		}
	})
	return listed
}

// offsets looks up a timestamp in partitions, with one request per leader.
func (p *Port) offsets(ctx context.Context, parts []host.Partition, timeMs int64, isolation int8) ([]listedOffset, []error) {
	found := make([]listedOffset, len(parts))
	return found, eachOf(ctx, len(parts), func(open []int, errs []error) error {
		led := map[int32]map[host.Partition][]int{}
		for _, i := range open {
			broker, err := p.leader(ctx, parts[i])
			if err != nil {
				errs[i] = err
				continue
			}
			if led[broker] == nil {
				led[broker] = map[host.Partition][]int{}
			}
			led[broker][parts[i]] = append(led[broker][parts[i]], i)
		}
		for broker, asked := range led {
			resp, err := ask[*kmsg.ListOffsetsResponse](ctx, p, broker, offsetsRequest(asked, timeMs, isolation))
			if err != nil {
				return p.rerouted(ctx, err)
			}
			for _, t := range resp.Topics {
				for _, a := range t.Partitions {
					for _, i := range asked[host.Partition{Topic: t.Topic, Number: record.Partition(a.Partition)}] {
						found[i] = offsetOf(a)
						errs[i] = p.rerouted(ctx, brokerError(a.ErrorCode, nil, "look up the offsets of %s/%d", t.Topic, a.Partition))
					}
				}
			}
		}
		return nil
	})
}

func offsetsRequest(asked map[host.Partition][]int, timeMs int64, isolation int8) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	req.UnknownTags.Set(jobreport.GrowthTag, nil)
	for at := range asked {
		i := slices.IndexFunc(req.Topics, func(t kmsg.ListOffsetsRequestTopic) bool { return t.Topic == at.Topic })
		if i < 0 {
			i, req.Topics = len(req.Topics), append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: at.Topic})
		}
		part := kmsg.NewListOffsetsRequestTopicPartition()
		part.Partition, part.Timestamp = int32(at.Number), timeMs
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, part)
	}
	return req
}

// Fence implements host.Records. It fences no writer, because the protocol has no way to: changelogs are written in transactions,
// and TakeOver has already fenced those. End is the high watermark, even if the last stable offset is lower, because the task's
// committed records may lie after that.
func (p *Port) Fence(who caller.Who, f host.Fence, deadline time.Time, done func(host.Fenced)) {
	p.start(deadline, func(ctx context.Context) {
		asked := time.Now()
		if !f.OnlyLook {
			if err := p.Watch(ctx, f.Topic); err != nil { // the topic may have just been recreated
				done(host.Fenced{Err: err})
				return
			}
		}
		b := p.bounds(ctx, []host.Partition{f.Partition})[0]
		t, _ := p.topics.watch(f.Topic)
		if t != nil && t.settings == nil && p.refresh(ctx, false) == nil {
			t, _ = p.topics.watch(f.Topic)
		}
		if b.Err != nil || t == nil {
			done(host.Fenced{Err: cmp.Or(b.Err, missingInResponse("topic "+f.Topic))})
			return
		}
		tombstones := min(p.noteEnd(who, f.Partition, endSample{asked, b.Stable}), b.Stable)
		done(host.Fenced{Start: b.Start, End: b.End, Tombstones: tombstones, Topic: t.id})
	})
}

// Trim implements host.Records.
func (p *Port) Trim(_ caller.Who, part host.Partition, before record.Offset, deadline time.Time, done func(error)) {
	p.start(deadline, func(ctx context.Context) {
		done(retry(ctx, func() error {
			return p.withLeader(ctx, part, func(broker int32) error {
				req := kmsg.NewPtrDeleteRecordsRequest()
				req.TimeoutMillis, req.Topics = millisLeft(ctx), []kmsg.DeleteRecordsRequestTopic{{
					Topic: part.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: int32(part.Number), Offset: int64(before)}},
				}}
				resp, err := ask[*kmsg.DeleteRecordsResponse](ctx, p, broker, req)
				if err != nil {
					return err
				}
				if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
					return missingInResponse("partition " + nameOf(part))
				}
				return brokerError(resp.Topics[0].Partitions[0].ErrorCode, nil, "delete the records of %s before offset %d", nameOf(part), before)
			})
		}))
	})
}

package tieredstore

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// measureLimit bounds how long a scrape waits for the disk.
const measureLimit = 2 * time.Second

// Describe describes a tiered partition that this node leads. It does not block.
func (s *Store) Describe(tp record.TopicPartition, v *segment.View) broker.Tiering {
	t := broker.Tiering{LocalStart: v.LogStart, RemoteEnd: max(v.Remote.End(), v.Earliest())}
	t.RemoteBytes, t.RemoteSegments = v.Remote.Size()
	status, _ := s.Tiering.Status(tp)
	if status.Err != nil {
		t.UploadError = status.Err.Error()
	}
	if t.RemoteEnd < v.HighWatermark { // the status may be older than the view
		t.UploadLagBytes = status.LagBytes
		if status.OldestMs > 0 {
			t.UploadLagMs = max(0, s.node.Clocks.Median(s.c.Now()).UnixMilli()-status.OldestMs)
		}
	}
	return t
}

// Metrics is called for each scrape, once the node is ready. local is its broker.
func (s *Store) Metrics(local broker.Port) observe.Tiering {
	totals, reads := s.Tiering.Totals(), s.Reader.Stats()
	t := observe.Tiering{
		Topics: map[string]observe.TieredTopic{}, Waiting: int(s.Tiering.Report().Waiting),
		UploadedBytes: totals.UploadedBytes, UploadedSegments: totals.UploadedSegments, DeletedObjects: totals.DeletedObjects,
		ScrubbedBytes: totals.ScrubbedBytes,
		ReadErrors:    reads.Errors, CacheHits: reads.CacheHits, CacheBytes: reads.CacheBytes, MemoryBytes: reads.MemoryBytes,
	}
	var tiered []broker.PartitionName
	for _, h := range placement.ReplicasOf(s.node.Table(), s.node.Self) {
		p := s.node.Directory.Residents().Get(h.Replica)
		if p == nil || h.Topic.Config.Tiering == nil {
			continue
		}
		tiered = append(tiered, broker.PartitionName{Topic: h.Topic.Name, Partition: p.Partition().Partition})
		if v := p.View(); v != nil && v.Leader {
			led := s.Describe(p.Partition(), v)
			t.Add(h.Topic.Name, observe.TieredTopic{
				RemoteBytes: led.RemoteBytes, RemoteSegments: led.RemoteSegments,
				LagBytes: led.UploadLagBytes, LagMs: led.UploadLagMs,
			})
			t.OverdueMs = max(t.OverdueMs, led.UploadLagMs-h.Topic.Config.Tiering.SegmentMs)
		}
	}
	if len(tiered) == 0 {
		return t
	}
	ctx, cancel := context.WithTimeout(context.Background(), measureLimit)
	defer cancel()
	by := own.Deadline(ctx, s.c.Now)
	dir, err := broker.Await(ctx, func(done func(broker.LogDir)) { local.DescribeLogDir(own.Who, tiered, by, done) })
	t.Measured = err == nil && dir.Err == nil
	for _, p := range dir.Partitions {
		t.Add(p.Topic, observe.TieredTopic{LocalBytes: p.Bytes})
	}
	return t
}

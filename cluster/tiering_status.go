package cluster

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// measureLimit bounds how long a scrape waits for the disk.
const measureLimit = 2 * time.Second

// tieringOf describes a tiered partition that this node leads. It does not block.
func (m *Member) tieringOf(tp record.TopicPartition, v *segment.View) broker.Tiering {
	t := broker.Tiering{LocalStart: v.LogStart, RemoteEnd: max(v.Remote.End(), v.Earliest())}
	t.RemoteBytes, t.RemoteSegments = v.Remote.Size()
	status, _ := m.tiering.Status(tp)
	if status.Err != nil {
		t.UploadError = status.Err.Error()
	}
	if t.RemoteEnd < v.HighWatermark { // the status may be older than the view
		t.UploadLagBytes = status.LagBytes
		if status.OldestMs > 0 {
			t.UploadLagMs = max(0, m.clocks.middle(m.config.Now()).UnixMilli()-status.OldestMs)
		}
	}
	return t
}

// tieringMetrics is called for each scrape.
func (m *Member) tieringMetrics() observe.Tiering {
	if !m.ready.Load() {
		return observe.Tiering{}
	}
	totals, reads := m.tiering.Totals(), m.remoteReader.Stats()
	t := observe.Tiering{
		Topics: map[string]observe.TieredTopic{}, Waiting: int(m.tiering.Report().Waiting),
		UploadedBytes: totals.UploadedBytes, UploadedSegments: totals.UploadedSegments, DeletedObjects: totals.DeletedObjects,
		ScrubbedBytes: totals.ScrubbedBytes,
		ReadErrors:    reads.Errors, CacheHits: reads.CacheHits, CacheBytes: reads.CacheBytes, MemoryBytes: reads.MemoryBytes,
	}
	var tiered []broker.PartitionName
	for _, h := range placement.ReplicasOf(m.table.Load(), m.id.member) {
		p := m.directory.here.Load().byID[h.Replica]
		if p == nil || h.Topic.Config.Tiering == nil {
			continue
		}
		tiered = append(tiered, broker.PartitionName{Topic: h.Topic.Name, Partition: p.tp.Partition})
		if v := p.view.Load(); v != nil && v.Leader {
			s := m.tieringOf(p.tp, v)
			t.Add(h.Topic.Name, observe.TieredTopic{
				RemoteBytes: s.RemoteBytes, RemoteSegments: s.RemoteSegments, LagBytes: s.UploadLagBytes, LagMs: s.UploadLagMs,
			})
			t.OverdueMs = max(t.OverdueMs, s.UploadLagMs-h.Topic.Config.Tiering.SegmentMs)
		}
	}
	if len(tiered) == 0 {
		return t
	}
	ctx, cancel := context.WithTimeout(context.Background(), measureLimit)
	defer cancel()
	dir, err := broker.Await(ctx, func(done func(broker.LogDir)) { m.broker.DescribeLogDir(localWho, tiered, m.by(ctx), done) })
	t.Measured = err == nil && dir.Err == nil
	for _, p := range dir.Partitions {
		t.Add(p.Topic, observe.TieredTopic{LocalBytes: p.Bytes})
	}
	return t
}

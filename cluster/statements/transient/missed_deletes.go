package transient

// A push query misses a delete if compaction removes a tombstone before the query gets there, while it still had the row to read. So each
// partition's broker.Removals are sampled now and then. At a gap, the present ones are compared with the last sample from before the
// query was at the partition's end: all rows that were compacted away by then have had their tombstones read, or were never read at all.

import (
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/record"
)

// removalsInterval is how often a partition's Removals are sampled.
const removalsInterval = 10 * time.Second

// removalsSamples are those of one partition.
type removalsSamples struct {
	level  broker.Removals // the query has fetched all that was written before this sample
	next   broker.Removals
	nextAt time.Time
}

// watchDeletes takes the first samples, and returns solo.Config.Fetched.
func (s *session) watchDeletes() func(string, record.Partition, record.Offset, broker.FetchedPartition, time.Duration) {
	samples := map[string][]removalsSamples{}
	for _, in := range s.Sources {
		if t := s.watch.topics[in.Topic]; in.Table && t.Config != nil && t.Config.Compact && samples[in.Topic] == nil {
			for _, end := range scan.StableEnds(s.ctx, s.Port, s.Who, in.Topic, 0, len(t.Partitions)) {
				samples[in.Topic] = append(samples[in.Topic], removalsSamples{end.Removals, end.Removals, time.Now()})
			}
		}
	}
	return func(topic string, p record.Partition, from record.Offset, got broker.FetchedPartition, lag time.Duration) {
		if int(p) >= len(samples[topic]) {
			return
		}
		own := &samples[topic][p]
		sample := func() broker.Removals {
			return scan.StableEnds(s.ctx, s.Port, s.Who, topic, int(p), int(p)+1)[0].Removals
		}
		if age := time.Since(own.nextAt); age > lag && age >= removalsInterval {
			own.level, own.next = own.next, sample()
			own.nextAt = time.Now()
		}
		retentionMs := s.watch.topics[topic].Config.DeleteRetentionMs
		if host.FirstGap(from, got.Batches) >= 0 && scan.MayMissDeletes(own.level, sample(), lag, retentionMs) {
			s.tally.warn("the query was behind in topic " + topic + " for longer than its delete.retention.ms, so it may have missed deletes; " +
				"raise that setting, and run the query again")
		}
	}
}

package metasync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// A dry run reads the oldest batch of each partition, which shows a missing ACL and an old message format. A broker returns only one
// batch to a fetch that asks for a single byte, so each partition takes a request. If time runs out, it should have seen every topic, so
// the first partitions of all topics come first.
const (
	samplers   = 4
	sampleTime = 20 * time.Second // for all partitions together
)

// sample is where the oldest batch of a partition is read.
type sample struct {
	mirror.Partition
	from  record.Offset
	rank  int // among the samples of its topic
	err   error
	taken bool
}

// measure returns the sizes of topics, and reads a batch of each partition.
func (p *pass) measure(ctx context.Context, names []string) []mirror.PlannedTopic {
	var parts []mirror.Partition
	for _, name := range names {
		for n := range p.there[name].Partitions {
			parts = append(parts, mirror.Partition{Topic: name, Number: record.Partition(n)})
		}
	}
	offsets, sizes := site.ListOffsets(ctx, p.env.Source, parts), readSizes(ctx, p.env.Source, parts)
	var planned []mirror.PlannedTopic
	var samples []sample
	sampled := map[string]int{} // partitions, by topic
	for i, part := range parts {
		if part.Number == 0 {
			planned = append(planned, mirror.PlannedTopic{Name: part.Topic})
		}
		t, o := &planned[len(planned)-1], offsets[i]
		t.Partitions++
		if size, told := sizes[partition{part.Topic, part.Number}]; told && t.Bytes >= 0 {
			t.Bytes += size
		} else {
			t.Bytes = -1
		}
		if o.Err != nil {
			p.issues.add(unreadable(kindTopic, "the offsets of a partition", "Describe on the topic", o.Err), part.Topic)
			continue
		}
		t.Offsets += int64(o.End - o.Start)
		if rank := sampled[t.Name]; o.Start < o.Stable || rank == 0 { // an empty partition still shows a missing ACL
			samples, sampled[t.Name] = append(samples, sample{Partition: part, from: o.Start, rank: rank}), rank+1
		}
	}
	slices.SortStableFunc(samples, func(a, b sample) int { return cmp.Compare(a.rank, b.rank) })
	p.takeSamples(ctx, samples)
	return planned
}

// readSizes returns the size of the largest replica of each partition, as far as the brokers tell. They need Describe on the cluster.
func readSizes(ctx context.Context, source *kgo.Client, parts []mirror.Partition) map[partition]int64 {
	sizes, req := map[partition]int64{}, kmsg.NewPtrDescribeLogDirsRequest()
	for _, p := range parts {
		if p.Number == 0 {
			req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: p.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, int32(p.Number))
	}
	if len(parts) == 0 { // which would ask for all
		return sizes
	}
	for _, shard := range source.RequestSharded(ctx, req) {
		resp, ok := shard.Resp.(*kmsg.DescribeLogDirsResponse)
		if !ok || shard.Err != nil {
			continue
		}
		for _, dir := range resp.Dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					key := partition{t.Topic, record.Partition(p.Partition)}
					sizes[key] = max(sizes[key], p.Size)
				}
			}
		}
	}
	return sizes
}

func (p *pass) takeSamples(ctx context.Context, samples []sample) {
	ctx, cancel := context.WithTimeout(ctx, sampleTime)
	defer cancel()
	site.Each(samplers, samplers, func(first int) {
		readers := map[string]*site.Reader{} // each knows its topic's leaders
		for i := first; i < len(samples) && ctx.Err() == nil; i += samplers {
			s := &samples[i]
			if readers[s.Topic] == nil {
				readers[s.Topic] = site.NewReader(p.env.Source, s.Topic)
			}
			s.err = readers[s.Topic].Read(ctx, s.Number, s.from, 1).Err
			s.taken = ctx.Err() == nil
		}
	})
	skipped, old := 0, map[string]bool{}
	for _, s := range samples {
		bad, isBad := errors.AsType[*site.BadBatch](s.err)
		switch {
		case old[s.Topic]: // one finding is enough
		case !s.taken:
			skipped++
		case isDenied(s.err):
			p.issues.add(unreadable(kindTopic, "its records", "Read on the topic", s.err).blocking(), s.Topic)
		case isBad && !bad.Damaged:
			old[s.Topic] = true
			p.issues.add(oldFormat(fmt.Sprintf("in partition %d, %v", s.Number, bad)), s.Topic)
		case s.err != nil:
			p.issues.add(unreadable(kindTopic, "its oldest records", "", s.err), s.Topic)
		}
	}
	if skipped > 0 {
		p.issues.addGeneral(issue{
			what: fmt.Sprintf("no record of %s was read within %v, so ACLs and formats are not checked there",
				site.Count(skipped, "partition"), sampleTime),
			remedy: "`millstream mirror status` names the topics that cannot be copied",
		})
	}
}

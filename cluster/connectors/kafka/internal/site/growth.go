package site

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/record"
)

// Growth is what the other cluster has recorded of a topic's added partitions. Only Millstream records that.
type Growth struct {
	Ends       map[record.Partition]record.Offset // of the partitions that had records when it last got more
	HasEarlier bool                               // some of those records are left
	From       []int32                            // its earlier partition counts, ascending; none if it is known to have been empty
}

// Growths returns the Growth of topics by name. A topic is absent if its leader has not responded.
func Growths(ctx context.Context, source *kgo.Client, topics map[string]Topic) map[string]Growth {
	requests := map[int32]*kmsg.ListOffsetsRequest{} // the client would drop the tag when it splits a request
	for name, t := range topics {
		if len(t.Partitions) == 0 || t.Partitions[0].Leader == NoLeader {
			continue
		}
		leader := t.Partitions[0].Leader // it responds with the growth of the other partitions too
		if requests[leader] == nil {
			requests[leader] = kmsg.NewPtrListOffsetsRequest()
			requests[leader].UnknownTags.Set(jobreport.GrowthTag, nil)
		}
		asked := kmsg.ListOffsetsRequestTopic{Topic: name}
		for n := range t.Partitions {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = int32(n), latest
			asked.Partitions = append(asked.Partitions, p)
		}
		requests[leader].Topics = append(requests[leader].Topics, asked)
	}
	leaders := slices.Collect(maps.Keys(requests))
	responses := make([]*kmsg.ListOffsetsResponse, len(leaders))
	Each(len(leaders), len(leaders), func(i int) {
		if resp, err := requests[leaders[i]].RequestWith(ctx, source.Broker(int(leaders[i]))); err == nil {
			responses[i] = resp
		}
	})
	all := map[string]Growth{}
	for _, resp := range responses {
		if resp == nil {
			continue
		}
		for _, t := range resp.Topics {
			if g, known := growthOf(t, len(topics[t.Topic].Partitions)); known {
				all[t.Topic] = g
			}
		}
	}
	findEarlier(ctx, source, all)
	return all
}

// findEarlier sets HasEarlier, also where a start cannot be read.
func findEarlier(ctx context.Context, source *kgo.Client, growths map[string]Growth) {
	var parts []mirror.Partition
	for name, g := range growths {
		for n := range g.Ends {
			parts = append(parts, mirror.Partition{Topic: name, Number: n})
		}
	}
	if len(parts) == 0 {
		return
	}
	for i, o := range ListOffsets(ctx, source, parts) {
		g := growths[parts[i].Topic]
		g.HasEarlier = g.HasEarlier || o.Err != nil || o.Start < g.Ends[parts[i].Number]
		growths[parts[i].Topic] = g
	}
}

// MayRecordGrowth reports whether the first broker to respond may be Millstream's. Apache Kafka has served AlterReplicaLogDirs since 1.0,
// and Millstream does not.
func MayRecordGrowth(ctx context.Context, source *kgo.Client) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var may atomic.Bool
	brokers := source.DiscoveredBrokers()
	Each(len(brokers), len(brokers), func(i int) {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "millstream-mirror", "1"
		if resp, err := req.RequestWith(ctx, brokers[i]); err == nil && resp.ErrorCode == 0 {
			may.Store(!slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
				return k.ApiKey == kmsg.AlterReplicaLogDirs.Int16()
			}))
			cancel()
		}
	})
	return may.Load()
}

// growthOf reads jobreport.GrowthTag. The result is unknown if the broker has yet to learn of the topic, or of some of its partitions.
func growthOf(t kmsg.ListOffsetsResponseTopic, partitions int) (g Growth, known bool) {
	g.Ends = map[record.Partition]record.Offset{}
	recorded := 0 // how many growths have ends
	for _, p := range t.Partitions {
		isCurrent := p.ErrorCode == 0
		if value := growthField(&p.UnknownTags); len(value) >= 16 {
			if end := int64(binary.BigEndian.Uint64(value)); end > 0 {
				g.Ends[record.Partition(p.Partition)] = record.Offset(end)
			}
			recorded = (len(value) - 16) / 12
			isCurrent = int(binary.BigEndian.Uint32(value[12:])) >= partitions
		}
		known = known || isCurrent
	}
	last := 0
	for rest := growthField(&t.UnknownTags); len(rest) >= 4; rest = rest[4:] {
		if count := int(binary.BigEndian.Uint32(rest)); last < count && count < partitions {
			g.From, last = append(g.From, int32(count)), count
		}
	}
	if wasEmpty := len(g.Ends) == 0 && recorded >= len(g.From); wasEmpty {
		g.From = nil
	}
	return g, known || len(g.Ends) > 0
}

func growthField(tags *kmsg.Tags) (value []byte) {
	tags.Each(func(tag uint32, v []byte) {
		if tag == jobreport.GrowthTag {
			value = v
		}
	})
	return value
}

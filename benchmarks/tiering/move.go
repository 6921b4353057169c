package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	moveNodes = 3
	fillMB    = 1000 // written before the uploads catch up, so that the disk never holds the topic twice
)

func (b *bench) move(ctx context.Context) {
	links, err := harness.FreeAddresses(moveNodes)
	b.check(err)
	n := b.newNode(ctx, b.weed.NewURL(), "--link-listen", links[0])
	for _, link := range links[1:] {
		b.newNode(ctx, n.url, "--link-listen", link, "--join", links[0])
	}
	n.create(ctx, 1, tiered(b.segmentBytes, "local.retention.bytes", fmt.Sprint(b.localMB*megabyte)))
	for left := b.moveMB; left > 0; left -= fillMB {
		n.write(ctx, 1, min(left, fillMB)*recordsPerMB)
		b.await(ctx, func() bool { // whole segments leave the node, and each may exceed its size by a batch
			return n.sizes(ctx).localRecords*valueBytes <= (b.localMB+2)*megabyte+b.segmentBytes
		})
	}
	b.check(measure.SyncAll(b.weed.Dir))
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(n.Kafka))
	b.check(err)
	defer admin.Close()
	partition := func() client.PartitionMetadata {
		t, err := n.admin.Topic(ctx, topic)
		b.check(err)
		return t.Partitions[0]
	}
	for repetition := range b.Repetitions {
		size, target, began := n.sizes(ctx), partition().Replicas[0]%moveNodes+1, time.Now()
		responses, err := admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{topic: {0: {int32(target)}}})
		b.check(err)
		b.check(responses.Error())
		b.await(ctx, func() bool {
			p := partition()
			return p.Leader == target && slices.Equal(p.Replicas, []record.MemberID{target})
		})
		b.out.Add("move", repetition, map[string]float64{
			"took_s": time.Since(began).Seconds(), "local_mb": float64(size.localBytes) / megabyte,
			"remote_mb": float64(size.remoteBytes) / megabyte,
		})
	}
	n.consume(ctx, b.moveMB*recordsPerMB)
	b.out.Bar("took_s", "move", "≤ 10")
}

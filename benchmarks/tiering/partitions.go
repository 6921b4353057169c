package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/proto/backoff"
)

// manyPartitions turns tiering on for idle partitions with one record each, so that all their uploads are due at once.
func (b *bench) manyPartitions(ctx context.Context) {
	n := b.newNode(ctx, b.weed.NewURL())
	n.create(ctx, b.idlePartitions, map[string]string{"segment.ms": "1", "file.delete.delay.ms": "3600000"}) // no sweep while idle
	n.write(ctx, b.idlePartitions, int64(b.idlePartitions))
	b.out.Add("partitions/local", 0, b.idleFigures(ctx, n))
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(n.Kafka))
	b.check(err)
	defer admin.Close()
	began := time.Now()
	responses, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}, topic)
	b.check(err)
	b.check(responses[0].Err)
	for n.sizes(ctx).segments < int64(b.idlePartitions) {
		b.check(backoff.Sleep(ctx, b.idleFor))
	}
	took, figures := time.Since(began), b.idleFigures(ctx, n)
	figures["took_s"] = took.Seconds()
	b.out.Add("partitions/tiered", 0, figures)
}

func (b *bench) idleFigures(ctx context.Context, n *node) map[string]float64 {
	heap := n.liveHeapMB()
	before, err := measure.CPU(n.Pid())
	b.check(err)
	b.check(backoff.Sleep(ctx, b.idleFor))
	after, err := measure.CPU(n.Pid())
	b.check(err)
	return map[string]float64{"heap_mb": heap, "idle_cpu_percent": 100 * float64(after-before) / float64(b.idleFor)}
}

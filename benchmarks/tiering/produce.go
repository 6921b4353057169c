package main

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

func (b *bench) produce(ctx context.Context) {
	baseline := *b
	baseline.binary = b.baseline
	for repetition := range b.Repetitions {
		b.produceBoth(ctx, "produce", repetition)
		if b.baseline != "" {
			baseline.produceBoth(ctx, "baseline", repetition)
		}
	}
	b.out.Ratio("rate_mb_s", "produce/tiered", "produce/local", "≥ 0.8")
	if b.baseline != "" {
		b.out.Ratio("rate_mb_s", "baseline/tiered", "baseline/local", "")
	}
}

func (b *bench) produceBoth(ctx context.Context, build string, repetition int) {
	b.out.Add(build+"/local", repetition, b.produceTo(ctx, nil))
	b.out.Add(build+"/tiered", repetition, b.produceTo(ctx, tiered(b.segmentBytes, "segment.ms", "5000")))
}

func (b *bench) produceTo(ctx context.Context, configs map[string]string) map[string]float64 {
	n := b.newNode(ctx, b.weed.NewURL())
	defer n.remove()
	n.create(ctx, b.partitions, configs)
	uploaded := func() bool { return n.sizes(ctx).waitingRecords == 0 }
	n.write(ctx, 1, 1)
	b.await(ctx, uploaded) // the node has checked the store, and uploads from the start
	b.check(measure.SyncAll(b.weed.Dir))
	// Uploads begin when segments are full, so the measurement begins after two for each partition.
	n.write(ctx, b.partitions, 2*int64(b.partitions)*b.segmentBytes/valueBytes)
	before := n.sizes(ctx).remoteBytes
	figures := n.timed(b.mb, func() { n.write(ctx, b.partitions, b.mb*recordsPerMB) })
	if configs == nil {
		return figures
	}
	after, ended := n.sizes(ctx), time.Now()
	lagMB := after.waitingRecords / recordsPerMB
	rest := n.timed(max(lagMB, 1), func() { b.await(ctx, uploaded) })
	figures["uploaded_share"], figures["lag_mb"] = float64(after.remoteBytes-before)/float64(b.mb*megabyte), float64(lagMB)
	figures["catch_up_s"], figures["catch_up_cpu_s_per_gb"] = time.Since(ended).Seconds(), rest["node_cpu_s_per_gb"]
	return figures
}

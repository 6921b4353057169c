package main

import (
	"context"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

func (b *bench) produce(ctx context.Context) {
	for repetition := range b.Repetitions {
		b.out.Add("produce/local", repetition, b.produceTo(ctx, nil))
		b.out.Add("produce/tiered", repetition, b.produceTo(ctx, tiered(b.segmentBytes, "segment.ms", "5000")))
	}
	b.out.Ratio("rate_mb_s", "produce/tiered", "produce/local", "≥ 0.9")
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
	figures["uploaded_share"] = float64(n.sizes(ctx).remoteBytes-before) / float64(b.mb*megabyte)
	return figures
}

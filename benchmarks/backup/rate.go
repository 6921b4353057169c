package main

import (
	"context"
	"os/exec"
	"slices"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/backoff"
)

func (b *bench) localRate(ctx context.Context) { b.rate(ctx, "local/", nil) }

func (b *bench) tieredRate(ctx context.Context) {
	b.rate(ctx, "tiered/", map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"})
}

func (b *bench) rate(ctx context.Context, prefix string, configs map[string]string) {
	var nodes []*node
	for _, s := range b.withBaseline(subject{"plain", b.binary, false}, subject{"encrypted", b.binary, true}) {
		nodes = append(nodes, b.newNode(ctx, s, workers, configs))
	}
	for _, n := range nodes {
		if configs != nil {
			n.awaitRelease(ctx)
		}
	}
	for repetition := range b.Repetitions {
		for i := range nodes {
			n := nodes[(i+repetition)%len(nodes)] // none is always the first
			b.out.Add(prefix+n.name, repetition, n.timeBackup(ctx))
		}
	}
	if n := nodes[len(nodes)-1]; b.profiles != "" {
		n.profile(ctx, prefix+n.name)
	}
	b.out.Ratio("rate_mb_s", prefix+"encrypted", prefix+"plain", "")
	if b.baseline != "" {
		b.out.Ratio("rate_mb_s", prefix+"plain", prefix+"baseline", "")
		b.out.Ratio("rate_mb_s", prefix+"encrypted", prefix+"baseline", "at least 0.85")
	}
}

// awaitRelease waits until the records are only in the object store.
func (n *node) awaitRelease(ctx context.Context) {
	admin, err := remote.Dial(ctx, n.GRPC)
	n.check(err)
	defer func() { _ = admin.Close() }()
	hasLocal := func(l client.PartitionLog) bool { return l.Tiering == nil || l.Tiering.LocalStart < l.End }
	for {
		logs, err := admin.DescribeLogs(ctx, topic)
		if n.check(err); !slices.ContainsFunc(logs, hasLocal) {
			return
		}
		n.check(backoff.Sleep(ctx, 100*time.Millisecond))
	}
}

func (n *node) timeBackup(ctx context.Context) map[string]float64 {
	n.run(exec.CommandContext(ctx, "sync")) // or this backup would pay for the dirty pages of the one before
	create, location := n.create(ctx)
	before, err := measure.CPU(n.Pid())
	n.check(err)
	rate := n.rateOf(create)
	after, err := measure.CPU(n.Pid())
	n.check(err)
	return map[string]float64{
		"rate_mb_s": rate, "node_cpu_s_per_gb": (after - before).Seconds() * 1000 / float64(n.mb),
		"verify_mb_s": n.rateOf(n.atLocation(ctx, "verify", location)),
	}
}

func (n *node) rateOf(cmd *exec.Cmd) float64 {
	began := time.Now()
	n.run(cmd)
	return float64(n.mb) / time.Since(began).Seconds()
}

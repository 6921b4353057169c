package main

import (
	"cmp"
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology"
)

// startJob returns when the node lists a job. The job outlives the node, so that its entry is in both archives.
func startJob(ctx context.Context, m *cluster.Member, dir string) error {
	b := topology.NewBuilder("nightly")
	topology.From(b, topology.NewTopic[string, string]("nightly.in", nil, nil)).To(topology.NewTopic[string, string]("nightly.out", nil, nil))
	topo, err := b.Build()
	if err != nil {
		return err
	}
	go func() { _ = host.Run(ctx, host.Config{Address: m.KafkaAddr(), Dir: dir}, topo) }() // after an error it is never listed
	for {
		d, err := m.DescribeApp(ctx, "nightly", false)
		if len(d.Tasks) > 0 || backoff.Sleep(ctx, 50*time.Millisecond) != nil {
			return cmp.Or(err, ctx.Err())
		}
	}
}

package main

import (
	"context"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// registerWorkers leaves a paused application of workers in its second version. Each version has counted one message.
func registerWorkers(ctx context.Context, m *cluster.Member) error {
	for _, version := range []string{"v1", "v2"} {
		r := rawworker.Registration("detector", version)
		r.Types[0].Partitions, r.Types[0].Outputs = 1, []string{"detector.out"}
		w, err := rawworker.Connect(ctx, m.GRPCAddr(), r)
		if err != nil {
			return err
		}
		w.Serve(rawworker.Count)
		if _, err := m.CallActor(ctx, call.Request{To: call.Address{App: r.App, Type: "counter", ID: "x"}}); err != nil {
			return err
		}
	}
	return m.PauseApp(ctx, "detector")
}

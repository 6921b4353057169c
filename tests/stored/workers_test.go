//go:build node || integration

package stored

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: a stored application of workers keeps its types, versions, pause and state. Method: its worker reconnects, and counts on.
func TestStoredWorkers(t *testing.T) {
	t.Parallel()
	archives, _ := filepath.Glob("testdata/*-workers*.tar.zst")
	if len(archives) == 0 {
		t.Fatal("there is no archive")
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			config := longRetention(filepath.Join(t.TempDir(), "data"))
			config.GRPC = "127.0.0.1:0"
			if _, err := Unpack(archive, config.DataDir); err != nil {
				t.Fatal(err)
			}
			m := clustertest.Start(t, config)
			workersGoOn(t, ctx, m)
		})
	}
}

func workersGoOn(t *testing.T, ctx context.Context, m *cluster.Member) {
	if _, err := rawworker.Connect(ctx, m.GRPCAddr(), rawworker.Registration("detector", "v1")); !errors.Is(err, fault.WorkerReplaced) {
		t.Fatalf("the first version: %v", err)
	}
	if d, err := m.DescribeApp(ctx, "detector", false); d.State != app.Paused {
		t.Fatalf("state %q: %v", d.State, err)
	}
	r := rawworker.Registration("detector", "v2")
	r.Reconnect, r.Types[0].Partitions, r.Types[0].Outputs = true, 1, []string{"detector.out"}
	w, err := rawworker.Connect(ctx, m.GRPCAddr(), r)
	if err := errors.Join(err, m.ResumeApp(ctx, r.App)); err != nil {
		t.Fatal(err)
	}
	w.Serve(rawworker.Count)
	if count, err := m.CallActor(ctx, call.Request{To: call.Address{App: r.App, Type: "counter", ID: "x"}}); string(count) != "3" {
		t.Fatalf("count %s: %v", count, err)
	}
}

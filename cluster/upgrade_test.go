//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

// Goal: any node holds and finishes an upgrade, also all at once; the hold outlasts the last old node and a restart, and the health
// shows it without a warning. Method: a cluster in fake time, whose third node registers as 0.2.0 and then as this build.
func TestUpgradeIsHeldInThree(t *testing.T) {
	t.Parallel()
	together(t, func(ctx context.Context, w *trio) {
		atAllNodes := func(step func(*client.Client, context.Context) error) {
			var running sync.WaitGroup
			errs := make([]error, 3)
			for i := range errs {
				running.Go(func() { errs[i] = step(w.member(i+1).Client(), ctx) })
			}
			if running.Wait(); errors.Join(errs...) != nil {
				w.t.Fatal(errs)
			}
		}
		expect := func(heldAt string, waits bool, says string) {
			w.t.Helper()
			for n := 1; n <= 3; n++ {
				s, err := w.member(n).Client().ClusterState(ctx)
				shown := slices.ContainsFunc(s.Checks, func(c client.HealthCheck) bool {
					return c.Name == "upgrade" && c.Level == 0 && strings.Contains(c.Says, says)
				})
				refused := meta.KnowObjectStorage(w.member(n).table.Load()) != nil
				if err != nil || s.UpgradeHeldAt != heldAt || refused != waits || len(s.UpgradeWaiting) > 0 != waits || shown != waits {
					w.t.Fatalf("node %d: held at %q, refused %v, %q wait, %+v: %v", n, s.UpgradeHeldAt, refused, s.UpgradeWaiting, s.Checks, err)
				}
			}
		}
		expect("", false, "")
		w.runsBuild(ctx, 12)
		expect("", true, "not upgraded yet: node 3")
		atAllNodes((*client.Client).HoldUpgrade)
		w.runsBuild(ctx, meta.Newest)
		atAllNodes((*client.Client).HoldUpgrade)
		w.stop(1)
		w.start(1)
		expect("0.2.0", true, "held open at 0.2.0")
		atAllNodes((*client.Client).FinishUpgrade)
		expect("", false, "")
	})
}

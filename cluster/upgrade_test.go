//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: any node holds and finishes an upgrade, also all at once; the hold outlasts the last old node and a restart, and the health
// shows it without a warning. Method: a cluster in fake time, whose third node registers as 0.3.0 and then as this build.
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
		expect := func(heldAt, says string) {
			w.t.Helper()
			for n := 1; n <= 3; n++ {
				s, err := w.member(n).Client().ClusterState(ctx)
				shown := slices.ContainsFunc(s.Checks, func(c client.HealthCheck) bool {
					return c.Name == "upgrade" && c.Level == 0 && strings.Contains(c.Says, says)
				})
				if err != nil || s.UpgradeHeldAt != heldAt || shown != (says != "") {
					w.t.Fatalf("node %d: held at %q, %+v: %v", n, s.UpgradeHeldAt, s.Checks, err)
				}
				if held := w.member(n).status.Health().UpgradeHeld; held != (heldAt == "0.3.0") {
					w.t.Errorf("node %d: with a hold at %q, the metric is %v", n, heldAt, held)
				}
			}
		}
		expect("", "")
		w.runsBuild(ctx, meta.BeforeHolds)
		expect("", "not upgraded yet: node 3")
		if s, err := w.member(1).Client().ClusterState(ctx); err != nil || !slices.Equal(s.UpgradeBehind, []record.MemberID{3}) {
			w.t.Errorf("the nodes %v are behind: %v", s.UpgradeBehind, err)
		}
		atAllNodes((*client.Client).HoldUpgrade)
		w.runsBuild(ctx, meta.Newest)
		atAllNodes((*client.Client).HoldUpgrade)
		w.stop(1)
		w.start(1)
		expect("0.3.0", "held open at 0.3.0")
		atAllNodes((*client.Client).FinishUpgrade)
		expect("", "")
		atAllNodes((*client.Client).HoldUpgrade)
		expect(meta.FormatName(meta.Newest), "the next one is held")
	})
}

// Goal: a hold without its confirming write outlasts the last old node, and a repeated request. Method: only the first write is made,
// while that node is down for its upgrade.
func TestInterruptedHoldIsConfirmedAtStart(t *testing.T) {
	t.Parallel()
	together(t, func(ctx context.Context, w *trio) {
		w.runsBuild(ctx, meta.BeforeHolds)
		w.stop(3)
		m := w.member(1)
		if err := m.metadata.Define(ctx, meta.BeginHold(m.table.Load())); err != nil {
			w.t.Fatal(err)
		}
		w.start(3)
		if err := m.Client().HoldUpgrade(ctx); err != nil {
			w.t.Fatal(err)
		}
		if u := meta.UpgradeOf(m.table.Load()); u.HeldAt != "0.3.0" || len(u.Behind) > 0 {
			w.t.Errorf("after the last node's upgrade: %+v", u)
		}
	})
}

// Goal: a feature that waits for a hold says so, is in the status, and works after the finish; the log has both steps. Method: a node
// with a hold at the format of 0.2.0. No command stores that, so it stands for any upgrade that brings features.
func TestFeaturesWaitForAHold(t *testing.T) {
	t.Parallel()
	ctx, log := t.Context(), &searchableLog{}
	m, err := Start(ctx, Config{Logger: log.logger(), ObjectStore: ObjectStore{URL: t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close() }()
	hold := meta.HoldUpgrade(m.table.Load(), meta.BeforeHolds)
	hold[0].Body = []byte(`{"format":12}`)
	if err := m.metadata.Define(ctx, hold); err != nil {
		t.Fatal(err)
	}
	tiered := client.NewTopic{Name: "tiered", Partitions: 1, Configs: map[string]string{"remote.storage.enable": "true"}}
	if _, err := m.Client().CreateTopic(ctx, tiered); !strings.Contains(fmt.Sprint(err), "held open at 0.2.0 until `millstream cluster") {
		t.Errorf("a tiered topic during the hold: %v", err)
	}
	if s, err := m.Client().ClusterState(ctx); err != nil || !slices.Contains(s.UpgradeWaiting, "tiered storage and backups") {
		t.Errorf("%q wait: %v", s.UpgradeWaiting, err)
	}
	if err := m.Client().FinishUpgrade(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Client().CreateTopic(ctx, tiered); err != nil {
		t.Errorf("a tiered topic after the finish: %v", err)
	}
	if began, ended := log.count("is held open until"), log.count("hold of the upgrade has ended"); began != 1 || ended != 1 {
		t.Errorf("the log has %d beginnings and %d ends", began, ended)
	}
}

//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: the offsets of an application belong either to its tasks on a node or to the members of its group, never to both, and
// pass from one to the other and back. Method: each side requests them while the other owns them, and after the other has gone.
func TestApplicationAndGroupTakeTurns(t *testing.T) {
	m, ctx := startGroups(t, Config{}), t.Context()
	in, seen := topology.NewTopic("t", serde.String, serde.String), make(chan string, 10)
	b := topology.NewBuilder("app")
	topology.From(b, in).ForEach(func(_, v string) { seen <- v })
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	process := func(value string, meanwhile func()) {
		t.Helper()
		running, stop := context.WithCancel(ctx)
		ended := make(chan error, 1)
		go func() { ended <- m.Run(running, topo) }()
		if err := client.SendPairs(ctx, m.Client(), in, client.P("a", value), client.P("d", value)); err != nil {
			t.Fatal(err)
		}
		for n := 0; n < 2; {
			if get(t, seen) == value {
				n++
			}
		}
		meanwhile()
		if stop(); get(t, ended) != nil {
			t.Fatal("the run has failed")
		}
	}

	process("first", func() {
		if answer, _ := m.joins("app", ""); !errors.Is(get(t, answer).err, fault.InconsistentGroupProtocol) {
			t.Error("the group is joined while a node runs its application")
		}
	})
	heir := m.form("app")
	if err := retried(func() error { return m.commit("app", heir, "t") }); err != nil {
		t.Fatalf("the heir commits: %v", err)
	}
	_, reset := m.apps.ResetApp(ctx, own.Who, "app", true)
	if run := m.Run(ctx, topo); !errors.Is(run, fault.NonEmptyGroup) || !errors.Is(reset, fault.NonEmptyGroup) {
		t.Errorf("beside the group: run: %v; reset: %v", run, reset)
	}
	m.leave("app", heir)
	if _, err := m.apps.ResetApp(ctx, own.Who, "app", true); err != nil {
		t.Fatal(err)
	}
	process("second", func() {
		if beat, commit := m.beat("app", heir), m.commit("app", heir, "t"); !errors.Is(beat, fault.RebalanceInProgress) ||
			!errors.Is(commit, fault.IllegalGeneration) {
			t.Errorf("beside the application: heartbeat: %v; commit: %v", beat, commit)
		}
	})
}

//go:build node || integration

package stored

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: stored actors go on with their states, timers, request ids, and unfinished and unread messages, in order. Method: an inline
// handler replaces the concurrent one that wrote them.
func TestStoredActors(t *testing.T) {
	t.Parallel()
	archives, _ := filepath.Glob("testdata/*-actors*.tar.zst")
	if len(archives) == 0 {
		t.Fatal("there is no archive")
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "data")
			if _, err := Unpack(archive, dir); err != nil {
				t.Fatal(err)
			}
			open(t, dir, func(ctx context.Context, m *cluster.Member) { actorsGoOn(t, ctx, m) })
		})
	}
}

func actorsGoOn(t *testing.T, ctx context.Context, m *cluster.Member) {
	b, notes := topology.NewBuilder("memo"), actor.NewType[string, string, string]("notes")
	note := func(c *actor.Context[string, string, string], message string) error {
		c.State += " " + message
		return nil
	}
	defined := actor.Define(b, notes, note, actor.KeepRequests(100*365*24*time.Hour))
	defined.Feed(topology.From(b, topology.Topic[string, string]{Name: "memos"}))
	actor.OnReply(defined, notes, func(c *actor.Context[string, string, string], r actor.Response[string]) error { return note(c, r.Tag) })
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- m.Run(running, topo) }()
	if reply, err := actor.Call(ctx, m, "memo", notes, "ada", "call", actor.RequestID("r1"), actor.WaitRunning()); reply != "first reply" {
		t.Errorf("the retry gets %q, %v", reply, err)
	}
	for id, want := range map[string]string{"ada": "call timer send tag [{far 7258118400000}]", "bob": " ask []", "cy": " input []"} {
		var got string
		err := backoff.Retry(ctx, backoff.Policy{Min: 5 * time.Millisecond, Max: time.Second}, func() (bool, error) {
			s, err := m.ActorState(ctx, call.Address{App: "memo", Type: notes.Name, ID: id})
			got = fmt.Sprintf("%s %v", s.State, s.Timers)
			return got != want, err
		})
		if got != want {
			t.Errorf("%s has %q, want %q: %v", id, got, want, err)
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

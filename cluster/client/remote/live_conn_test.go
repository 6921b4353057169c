//go:build node || integration

package remote_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: a client of several nodes leaves one that is frozen, which TCP alone does not notice, and stays with one that only has
// nothing to say. Method: two ways to one node, the first of which swallows everything from some moment on; before that, a reader
// waits for longer than it takes to leave.
func TestFrozenMember(t *testing.T) {
	integration.Only(t)
	m := clustertest.Start(t, cluster.Config{GRPC: "127.0.0.1:0", AutoCreateTopics: true})
	first, second := newProxy(t, m.GRPCAddr()), newProxy(t, m.GRPCAddr())
	log := &lines{}
	c, err := remote.Dial(t.Context(), first.addr()+","+second.addr(), remote.WithLogger(slog.New(slog.NewTextHandler(log, nil))))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	put := func() {
		t.Helper()
		if _, err := c.Produce(t.Context(), client.Record{Topic: "t", Value: []byte("v")}); err != nil {
			t.Fatal(err)
		}
	}
	put()
	k := c.Consumer()
	defer k.Close()
	if err := k.Assign(t.Context(), "t", client.FromLatest()); err != nil {
		t.Fatal(err)
	}
	quiet, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	_, _ = k.Poll(quiet) // nothing comes
	if log.has("does not respond") {
		t.Error("a member that had nothing to say was left")
	}
	first.frozen.Store(true)
	begun := time.Now()
	put()
	if !log.has("does not respond") {
		t.Errorf("the client did not notice, and had its answer after %v", time.Since(begun))
	}
}

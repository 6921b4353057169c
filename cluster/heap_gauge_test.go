//go:build node || integration

package cluster_test

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a node that is nearly out of memory refuses new topics with the cause, serves the others, and recovers. Method: the test
// fills the heap that it shares with the node, so it must not run in parallel with others.
func TestFullHeapRefusesOnlyNewTopics(t *testing.T) {
	runtime.GC()
	live, _ := memory.ProcessHeap{}.Live()
	capacity := 2*live + 256<<20
	m, ctx := start(t, cluster.Config{MemoryBytes: 256 << 20, HeapBytes: capacity}), testContext(t)
	create := func(name string) error {
		_, err := m.Client().CreateTopic(ctx, client.NewTopic{Name: name, Partitions: 1})
		return err
	}
	if err := errors.Join(create("kept"), create("unused")); err != nil {
		t.Fatal(err)
	}
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	awaitCreation := func(refused bool) {
		t.Helper()
		for range ticker.C {
			runtime.GC() // gives the gauge a new reading
			err := create("new")
			if err == nil {
				if err := m.Client().DeleteTopic(ctx, "new"); err != nil {
					t.Fatal(err)
				}
			} else if !errors.Is(err, fault.ThrottlingQuotaExceeded) || !strings.Contains(err.Error(), "nearly out of memory") {
				t.Fatal(err)
			}
			if (err != nil) == refused {
				return
			}
			if ctx.Err() != nil {
				t.Fatalf("creating a topic still returns %v", err)
			}
		}
	}

	ballast := make([]byte, capacity)
	awaitCreation(true)
	if _, err := m.Client().Produce(ctx, client.Record{Topic: "kept", Key: []byte("k"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	if got := readAll(t, m, "kept", 1); got["k"] != "v" {
		t.Errorf("read %v", got)
	}
	if err := m.Client().DeleteTopic(ctx, "unused"); err != nil {
		t.Fatal(err)
	}
	if create("late") == nil {
		t.Error("the refusals have ended while the heap is full")
	}
	runtime.KeepAlive(ballast)
	awaitCreation(false)
}

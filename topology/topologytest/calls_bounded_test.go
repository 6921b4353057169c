package topologytest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology"
)

// Goal: a bounded run ends only when all calls have, also those for what its end emits, and closes no window before; a crash
// anywhere changes nothing. Method: slow calls before final windows, after them, and after a repartition topic.
func TestAsyncInABoundedRun(t *testing.T) {
	b, call := topology.NewBuilder("app", topology.ExactlyOnce()), new(service).call
	in := topology.From(b, asked, topology.Between(topology.AtStart(), topology.AtEnd()))
	counts := finalCounts(topology.Async(in, "before", 2, call))
	same := func(_ context.Context, r topology.Record[inWindow, string]) (string, error) { return r.Value, nil }
	behind := topology.Async(counts, "behind", 1, same)
	answer(behind)
	answer(topology.Async(behind.Repartition("again"), "last", 1, same))
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"a@0=2", "a@0=2", "b@20=1", "b@20=1", "s@0=1", "s@0=1"}
	for crashAfter := 0; crashAfter < 300; crashAfter += 3 {
		d := New(t, topo, CallTime(func(c Call) time.Duration {
			return map[string]time.Duration{"s": time.Second}[c.Key] + 150*time.Millisecond
		}))
		askAt(d, "s", 1)
		askAt(d, "a", 2)
		askAt(d, "a", 3)
		askAt(d, "b", 25)
		d.Restart()
		d.CrashAfter(crashAfter)
		d.RunToEnd()
		var got []string
		for _, r := range Read(d, answered) {
			got = append(got, r.Value)
		}
		if slices.Sort(got); !slices.Equal(got, want) || len(d.Calls()) > 0 {
			t.Fatalf("crash after %d events: %q, and %d calls are open", crashAfter, got, len(d.Calls()))
		}
	}
}

//go:build node || integration

package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: more partitions of an input end neither the Run of an application that keeps state nor the program around it: it is
// paused, says why, cannot be resumed, and its store can be read. The next Run is rejected. Method: grow the input of a table
// that runs.
func TestGrownInputPauses(t *testing.T) {
	m := start(t, cluster.Config{})
	makeTopics(t, m, 1, "in")
	table := func() *topology.Topology {
		b := topology.NewBuilder("keeps")
		topology.From(b, topology.NewTopic("in", serde.String, serde.String)).ToTable(topology.KV("latest", serde.String, serde.String))
		return built(t, b)
	}
	r := run(m, table())
	put(t, m, "in", 0, "a")
	ctx, latest := testContext(t), topology.KV("latest", serde.String, serde.String)
	for tick := time.Tick(5 * time.Millisecond); ; <-tick {
		if v, ok, err := topology.Get(ctx, m, "keeps", latest, "a", topology.WaitRunning()); err != nil {
			t.Fatal(err)
		} else if ok && v == "a" {
			break
		}
	}
	if err := m.Client().AddPartitions(ctx, "in", 2); err != nil {
		t.Fatal(err)
	}
	var report cluster.AppReport
	for tick := time.Tick(5 * time.Millisecond); !report.Paused || report.Tasks[0].State != cluster.TaskPaused; <-tick {
		var err error
		if report, err = m.AppReport("keeps"); err != nil {
			t.Fatalf("it does not run any more: %v", err)
		}
	}
	if why := report.Tasks[0].Error; !strings.Contains(why, "has 1 partitions and needs 2") {
		t.Errorf("it is paused because of %q", why)
	}
	if err := m.ResumeApp(ctx, "keeps"); fault.CodeOf(err) != fault.InvalidRequest {
		t.Errorf("resumed: %v", err)
	}
	if v, ok, err := topology.Get(ctx, m, "keeps", latest, "a"); err != nil || !ok || v != "a" {
		t.Errorf("its store has %q, %t, %v", v, ok, err)
	}
	stopRun(t, r)
	if err := m.Run(ctx, table()); fault.CodeOf(err) != fault.InvalidRequest {
		t.Errorf("the next Run: %v", err)
	}
	if _, err := m.ResetApp(ctx, "keeps", true); err != nil {
		t.Fatal(err)
	}
	r = run(m, table())
	for tick := time.Tick(5 * time.Millisecond); ; <-tick {
		if _, ok, err := topology.Get(ctx, m, "keeps", latest, "a", topology.WaitRunning()); err != nil {
			t.Fatal(err)
		} else if ok {
			break
		}
	}
	stopRun(t, r)
}

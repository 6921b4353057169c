//go:build node || integration

package topology_test

import (
	"flag"
	"maps"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/batchtest"
	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/topologytest"
)

var batchSeeds = flag.Int("batch-seeds", 300, "how many scenarios the batch tests play on whole tasks")

// playScenario runs a scenario on whole tasks. disturb is called before each record with its number.
func playScenario(
	t *testing.T, s batchtest.Scenario, disturb func(d *topologytest.Driver, i int),
) (got, want batchtest.Result) {
	t.Helper()
	topo, err := s.Build(batchtest.MaxDisorder * ms)
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo, topologytest.Partitions(s.Partitions))
	for _, in := range s.Known() {
		topologytest.SendRecord(d, in.To, in.Record)
	}
	for i, in := range s.Inputs() {
		disturb(d, i)
		topologytest.SendRecord(d, in.To, in.Record)
		// Tasks with several inputs take what is there in the order of time.
		if d.Advance(time.Millisecond); s.Racing() {
			d.Advance(2 * task.DefaultCommitInterval) // a crash may cut the first commit off
		}
	}
	d.CrashAfter(0)
	if s.Lasting() {
		d.Advance(time.Second)
		closeWindows(d, topo, s.Partitions)
	}
	d.Advance(10 * time.Second)
	got = batchtest.Result{}
	for _, r := range topologytest.Read(d, batchtest.Finals) {
		if delete(got, r.Key); !r.NullValue {
			got[r.Key] = r.Value
		}
	}
	return got, s.Want()
}

// closeWindows brings about the end of all windows of a topology, with records that operators skip.
func closeWindows(d *topologytest.Driver, topo *topology.Topology, partitions int) {
	over := make([]record.Record, partitions)
	for i := range over {
		over[i].TimestampMs = 1 << 40
	}
	for _, topic := range topo.Graph().SourceTopics() {
		topologytest.SendRaw(d, topic, over...)
	}
	for _, r := range topo.Graph().Repartitions {
		topologytest.SendRaw(d, r.Topic, over...)
	}
}

// Goal: whole tasks give what the batch evaluator does, over graceful restarts. Method: scenarios of
// TestBatch.
func TestBatchOnTasks(t *testing.T) {
	for seed := range *batchSeeds {
		s := batchtest.Scenarios.Example(seed)
		got, want := playScenario(t, s, func(d *topologytest.Driver, i int) {
			if i == s.Restart {
				d.Stop()
				d.Restart()
			}
		})
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d: %s:\ngot      %v\nexpected %v", seed, s, got, want)
		}
	}
}

// Goal: crashes lose nothing and count nothing twice. Method: scenarios with crashes at random events, some of which
// also lose the disk; final tables are what the batch evaluator gets.
func TestBatchWithCrashes(t *testing.T) {
	integration.Slow(t)
	for seed := range *batchSeeds {
		s := batchtest.Scenarios.Example(seed)
		got, want := playScenario(t, s, func(d *topologytest.Driver, i int) {
			if i%7 == s.Restart%7 {
				d.CrashAfter(1 + (seed+i)%23)
			}
			if (seed+i)%29 == 0 {
				d.LoseState()
			}
		})
		if !maps.Equal(got, want) {
			t.Errorf("seed %d: %s:\ngot      %v\nexpected %v", seed, s, got, want)
		}
	}
}

// Goal: a result that is given out once, when its window is over, outlives a crash at any moment. Method:
// one crash after each number of events in turn, and snapshots at every record; every window and every left
// record without a partner must be there.
func TestFinalResultsOutliveCrashes(t *testing.T) {
	integration.Slow(t)
	for _, s := range batchtest.LastingScenarios() {
		for n := 1; n < 250; n++ {
			got, want := playScenario(t, s, func(d *topologytest.Driver, i int) {
				d.Advance(task.DefaultCommitInterval)
				if i == 0 {
					d.CrashAfter(n)
				}
			})
			if !maps.Equal(got, want) {
				t.Fatalf("%s, crash after %d events:\ngot      %v\nexpected %v", s, n, got, want)
			}
		}
	}
}

//go:build node || integration

package cluster

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/batchtest"
	"github.com/millstream-io/millstream/topology/watermark"
)

var moveSeeds = flag.Int("move-seeds", 3, "how many seeds TestRandomMoves runs")

// Goal: whatever a topology is made of, and wherever its tasks move, its final table is what a batch evaluator gets. Method:
// random topologies on three nodes whose runs begin and end while records are under way. In half of them nodes are cut off too,
// and half work exactly once.
func TestRandomMoves(t *testing.T) {
	integration.Only(t)
	seeds := *moveSeeds
	if testing.Short() {
		seeds = 1
	}
	for seed := *firstSeed; seed < *firstSeed+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := batchtest.Scenarios.Example(seed)
			withHosts(t, uint64(seed), func(w *hosts) { w.play(s, rand.New(rand.NewPCG(uint64(seed), 2))) },
				func(_ int, c *Config) { c.DefaultPartitions = s.Partitions })
		})
	}
}

func (w *hosts) play(s batchtest.Scenario, rng *rand.Rand) {
	var err error
	opts := []topology.BuilderOption{topology.Standbys(rng.IntN(3)), topology.ExactlyOnce()}
	w.topo, err = s.Build(batchtest.MaxDisorder*time.Millisecond, opts[:1+rng.IntN(2)]...)
	w.ok(err)
	w.slow(time.Millisecond)
	for _, in := range s.Known() {
		w.produce(in)
	}
	w.run(1, 2)
	w.quiet()
	cuts, inputs := rng.IntN(2) == 0, s.Inputs()
	for _, in := range inputs {
		w.produce(in)
		if rng.IntN(len(inputs)) < 5 {
			<-time.After(time.Duration(rng.IntN(15)) * time.Millisecond)
			w.disrupt(1+rng.IntN(3), cuts && rng.IntN(2) == 0)
		}
		w.quiet() // the evaluator takes the records in this order
	}
	if s.Lasting() {
		w.closeWindows(s.Partitions)
	}
	if got := w.finalTable(); !maps.Equal(got, s.Want()) {
		w.t.Errorf("%s, cuts: %t\ngot      %v\nexpected %v", s, cuts, got, s.Want())
	}
}

func (w *hosts) produce(in batchtest.Input) {
	r, err := client.Encode(in.To, in.Key, in.Value)
	w.ok(err)
	r.TimestampMs = in.Time.UnixMilli()
	if in.NullValue {
		r.Value = nil
	}
	_, err = w.member(1).Client().Produce(w.ctx, r)
	w.ok(err)
}

// disrupt cuts a node off for longer than its lease, or has it begin or end its run.
func (w *hosts) disrupt(n int, cut bool) {
	if cut {
		w.cut(record.MemberID(n), true)
		<-time.After(placement.HostLease + 2*time.Second)
		w.slow(time.Millisecond)
	} else if w.toggle(n); len(w.runs) == 0 {
		w.run(n%3 + 1)
	}
}

// quiet waits until all tasks run and have committed all there is: two polls must agree, since one is not a consistent snapshot.
func (w *hosts) quiet() {
	w.t.Helper()
	var before []app.Input
	w.until("all to be done", func() bool {
		d, err := w.member(1).DescribeApp(w.ctx, "app", false)
		if err != nil || len(d.Tasks) == 0 || d.LagRecords > 0 ||
			slices.ContainsFunc(d.Tasks, func(t app.TaskDetail) bool { return t.State != TaskRunning }) {
			<-time.After(50 * time.Millisecond)
			return false
		}
		var now []app.Input
		for _, t := range d.Tasks {
			now = append(now, t.Inputs...)
		}
		before, now = now, before
		return slices.Equal(before, now)
	})
}

// closeWindows moves the stream time of all tasks far on, with records that operators skip.
func (w *hosts) closeWindows(partitions int) {
	c := w.connect(w.ctx, w.member(1))
	defer c.Close()
	for _, sub := range w.topo.Graph().Subs {
		for _, topic := range sub.SourceTopics() {
			for p := range record.Partition(partitions) {
				_, err := c.Produce(w.ctx, client.Record{Topic: topic, Partition: p, TimestampMs: 1 << 39})
				w.ok(err)
			}
		}
	}
	w.quiet()
	<-time.After(2 * watermark.DefaultIdle) // watermarks follow the commits
	w.quiet()
}

func (w *hosts) finalTable() batchtest.Result {
	k, table := w.member(1).Client().Consumer(client.ReadCommitted), batchtest.Result{}
	defer k.Close()
	w.ok(k.Assign(w.ctx, batchtest.Finals.Name, client.FromEarliest()))
	ends, err := k.Ends(w.ctx)
	for w.ok(err); !k.Reached(ends); {
		records, err := k.Poll(w.ctx)
		w.ok(err)
		for _, r := range records {
			if delete(table, string(r.Key)); r.Value != nil {
				table[string(r.Key)] = string(r.Value)
			}
		}
	}
	return table
}

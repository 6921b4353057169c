package host

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

// versionAtRandom is a topology in which each choice is the usual one, mostly.
func versionAtRandom(t *testing.T, rng *rand.Rand) *plan.Graph {
	rarely := func() bool { return rng.IntN(12) == 0 }
	either := func(usual, rare string) string { return map[bool]string{false: usual, true: rare}[rarely()] }
	topic := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(name, serde.String, serde.String)
	}
	b := topology.NewBuilder("app")
	if rarely() {
		topology.From(b, topic("first")).To(topic("out"))
	}
	in := topology.From(b, topic(either("in", "other")))
	if rarely() {
		in = in.Merge(topology.From(b, topic("more")))
	}
	if rarely() {
		in = in.Filter(func(_, v string) bool { return v != "" })
	}
	if rarely() {
		in = in.Repartition("spread")
	}
	var kept []topology.StoreOption
	for _, o := range []topology.StoreOption{topology.InMemory(), topology.ChangelogOff()} {
		if rarely() {
			kept = append(kept, o)
		}
	}
	values := map[bool]serde.Serde[string]{true: serde.JSON[string]()}[rarely()]
	in.ToTable(topology.KV(either("last", "latest"), serde.String, values, kept...)).ToStream().To(topic(either("out", "new")))
	windows := topology.Tumbling(time.Hour)
	for _, w := range []topology.Windows{topology.Hopping(time.Hour, time.Minute), topology.Daily("UTC"), windows.Grace(time.Hour)} {
		if rarely() {
			windows = w
		}
	}
	topology.CountWindowed(in.GroupByKey(), windows, topology.WindowKV("counts", serde.String, serde.Int64))
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topo.Graph()
}

// Goal: plan.Compare calls a rollout rolling exactly where the hosts of both versions would be let share tasks. Method: all pairs
// of some random versions, against what the placement says of their shapes.
func TestCompareAgreesWithPlacement(t *testing.T) {
	rng, seen := rand.New(rand.NewPCG(1, 2)), map[plan.Rollout]int{}
	var versions []*plan.Graph
	for range 50 {
		versions = append(versions, versionAtRandom(t, rng))
	}
	for _, old := range versions {
		for _, next := range versions {
			d, differ := plan.Compare(plan.Describe(old), plan.Describe(next)), placement.Differences(shapeOf(old), shapeOf(next))
			if seen[d.Rollout]++; (d.Rollout == plan.RolloutRolling) != (len(differ) == 0) {
				t.Fatalf("%s %q, and the placement says %q:\n%s%s", d.Rollout, d.Reasons, differ, plan.Text(old), plan.Text(next))
			}
		}
	}
	if seen[plan.RolloutRolling] <= len(versions) || seen[plan.RolloutStop] == 0 || seen[plan.RolloutReset] == 0 {
		t.Errorf("only these rollouts were met: %v", seen)
	}
}

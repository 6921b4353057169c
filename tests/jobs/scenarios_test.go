//go:build integration

package jobs

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/stateful"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/batchtest"
)

var (
	scenarios    = flag.Int("scenarios", 1, "how many random topologies TestRandomTopologies plays at most: one for each stateful operator")
	scenarioSeed = flag.Int("scenario-seed", 0, "the seed from which they are looked for")
)

// Goal: whatever a topology is made of, its final table is what a batch evaluator gets, on both servers. Method: a random topology
// for each stateful operator, record by record on a host in this process; that host is replaced in the middle, in half of them by one
// without rows. Half work exactly once.
func TestRandomTopologies(t *testing.T) {
	seeds := scenarioSeeds()
	onBoth(t, func(t *testing.T, address string) {
		for _, seed := range seeds {
			s := batchtest.Scenarios.Example(seed)
			t.Run(fmt.Sprint(seed, " ", s.Ending()), func(t *testing.T) { play(t, address, s, uint64(seed)) })
		}
	})
}

// scenarioSeeds are those of scenarios that have different endings, few records, and a result.
func scenarioSeeds() (seeds []int) {
	const tries = 2000
	endings := map[string]bool{}
	for seed := *scenarioSeed; seed < *scenarioSeed+tries && len(seeds) < *scenarios; seed++ {
		s := batchtest.Scenarios.Example(seed)
		if n := len(s.Inputs()); !endings[s.Ending()] && n >= 8 && n <= 20 && len(s.Want()) > 1 && hasKnown(s) {
			endings[s.Ending()], seeds = true, append(seeds, seed)
		}
	}
	return seeds
}

// hasKnown reports whether its global table, if it has one, has records.
func hasKnown(s batchtest.Scenario) bool {
	topo, err := s.Build(0)
	return err != nil || len(topo.Graph().Globals) == 0 || len(s.Known()) > 0 // play reports the error
}

func play(t *testing.T, address string, s batchtest.Scenario, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 3))
	topo, err := s.Build(batchtest.MaxDisorder*time.Millisecond, []topology.BuilderOption{topology.ExactlyOnce()}[:rng.IntN(2)]...)
	ok(t, err)
	g, o := topo.Graph(), look(t, address)
	own := append(g.SourceTopics(), g.SinkTopics()...)
	if known := s.Known(); len(known) > 0 {
		own = append(own, known[0].To.Name)
	}
	o.create(s.Partitions, own...)
	t.Cleanup(func() { o.remove(topo, own) })
	for _, in := range s.Known() {
		o.produce(in)
	}
	var read []string
	for _, sub := range g.Subs {
		read = append(read, sub.SourceTopics()...)
	}
	c := host.Config{Address: address, Dir: t.TempDir(), CommitInterval: 5 * time.Millisecond}
	_, stop := runHere(t, c, topo)
	inputs := s.Inputs()
	for i, in := range inputs {
		if i == len(inputs)/2 {
			if stop(); rng.IntN(2) == 0 {
				c.Dir = t.TempDir()
			}
			_, stop = runHere(t, c, topo)
		}
		o.produce(in)
		o.awaitQuiet(g.App, read...) // the evaluator takes the records in this order
	}
	if s.Lasting() {
		closeWindows(t, address, o.ends(read...))
		for end := time.Now().Add(limit); time.Now().Before(end) && !maps.Equal(finalTable(t, address), s.Want()); {
			<-time.After(100 * time.Millisecond) // watermarks follow the commits
		}
		o.awaitQuiet(g.App, read...)
	}
	stop()
	if got := finalTable(t, address); !maps.Equal(got, s.Want()) {
		t.Errorf("%s, exactly once: %t\ngot      %v\nexpected %v", s, g.ExactlyOnce, got, s.Want())
	}
}

func finalTable(t *testing.T, address string) batchtest.Result {
	table := batchtest.Result{}
	for _, l := range stateful.ReadAll(t, address, batchtest.Finals.Name) {
		for _, r := range l.Records {
			if delete(table, string(r.Key)); r.Value != nil {
				table[string(r.Key)] = string(r.Value)
			}
		}
	}
	return table
}

func (o *observer) produce(in batchtest.Input) {
	r, err := client.Encode(in.To, in.Key, in.Value)
	if ok(o.t, err); in.NullValue {
		r.Value = nil
	}
	ok(o.t, o.client.ProduceSync(o.ctx, &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value, Timestamp: in.Time}).FirstErr())
}

// closeWindows moves the stream time of all tasks far on, with records that operators skip.
func closeWindows(t *testing.T, address string, partitions offsets) {
	o := look(t, address, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var records []*kgo.Record
	for p := range partitions {
		records = append(records, &kgo.Record{Topic: p.topic, Partition: p.index, Timestamp: time.UnixMilli(1 << 39)})
	}
	ok(t, o.client.ProduceSync(o.ctx, records...).FirstErr())
}

// remove deletes the topics and the group of a scenario: the next one has the same names.
func (o *observer) remove(topo *topology.Topology, topics []string) {
	g := topo.Graph()
	for _, r := range g.Repartitions {
		topics = append(topics, r.Topic)
	}
	for _, s := range g.Stores {
		if s.Changelog != "" {
			topics = append(topics, s.Changelog)
		}
	}
	_, err1 := o.admin.DeleteGroups(o.ctx, g.App)
	_, err2 := o.admin.DeleteTopics(o.ctx, topics...)
	ok(o.t, err1, err2)
	harness.Await(o.t, limit, func() bool {
		all, err := o.admin.ListTopics(o.ctx)
		return err == nil && !slices.ContainsFunc(topics, all.Has)
	}, "%v to be gone", topics)
}

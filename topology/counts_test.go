package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// totals is a watcher that sums up what tasks count.
type totals struct {
	nodes   []plan.Count
	tracing bool
}

func (c *totals) Counted(step *task.Counts) {
	if c.nodes == nil {
		c.nodes = make([]plan.Count, len(step.Nodes))
	}
	for id, n := range step.Nodes {
		c.nodes[id].In += n.In
		c.nodes[id].Out += n.Out
	}
}

func (c *totals) Tracing(time.Time) bool { return c.tracing }
func (c *totals) Traced(*task.Trace)     {}

// Goal: operators with several inputs or outputs count each record once, with tracing as without. Method: two records in each of two
// topics, for each way in which nodes are wired.
func TestCountsOfOperators(t *testing.T) {
	type stream = topology.Stream[string, string]
	left, right := topology.NewTopic("l", serde.String, serde.String), topology.NewTopic("r", serde.String, serde.String)
	table := func(s stream, name string) topology.Table[string, string] {
		return s.ToTable(topology.KV(name, serde.String, serde.String))
	}
	both, drop := func(l, r string) string { return l + r }, func(_, _ string) {}
	for want, build := range map[string]func(l, r stream){
		"source 2>2, source 2>2, merge 6>6, forEach 6>0, forEach 6>0": func(l, r stream) {
			all := l.Merge(r, l.WithSerdes(nil, serde.String))
			all.ForEach(drop)
			all.WithSerdes(serde.String, nil).WithSerdes(nil, nil).ForEach(drop)
		},
		"source 2>2, source 2>2, toTable 2>0, joinTable 2>0, peek 0>0": func(l, r stream) {
			topology.JoinTable(l, table(r, "t"), both).Peek(drop)
		},
		"source 2>2, source 2>2, joinStream 4>2, peek 2>0": func(l, r stream) {
			topology.JoinStream(l, r, topology.Within(time.Hour), "j", both).Peek(drop)
		},
		"source 2>2, source 2>2, toTable 2>2, toTable 2>2, joinTables 4>2, toStream 2>2, peek 2>0": func(l, r stream) {
			topology.JoinTables(table(l, "a").WithValue(serde.String), table(r, "b"), both).ToStream().Peek(drop)
		},
		"source 2>2, source 2>2, toTable 2>2, toTable 2>2, foreignKey 2>2, sink 2>2, source 2>2, foreignRows 4>4, sink 4>4, source 4>4, " +
			"joinForeign 4>0": func(l, r stream) {
			topology.JoinForeign(table(l, "a"), table(r, "b"), func(k, _ string) (string, bool) { return k, true }, both,
				topology.KV("j", serde.String, serde.String))
		},
		"source 2>2, source 2>2, merge 4>4, toTable 4>4, groupTableBy 4>4, sink 4>6, source 6>6, countTable 6>0": func(l, r stream) {
			topology.GroupTableBy(table(l.Merge(r), "a"), serde.String, func(k, v string) (string, string) { return v, k }).
				Count(topology.KV("n", serde.String, serde.Int64))
		},
		"source 2>2, source 2>2, cogroup 4>4, aggregate 4>0": func(l, r stream) {
			add := func(_, v, sum string) string { return sum + v }
			topology.Cogroup(func() string { return "" }, topology.Adding(l.GroupByKey(), add), topology.Adding(r.GroupByKey(), add)).
				Aggregate(topology.KV("a", serde.String, serde.String))
		},
	} {
		b := topology.NewBuilder("app")
		build(topology.From(b, left), topology.From(b, right))
		topo, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []*totals{{}, {tracing: true}} {
			d := topologytest.New(t, topo, topologytest.Tune(func(cfg *task.Config) { task.Watch(cfg, c) }))
			for _, to := range []topology.Topic[string, string]{left, right} {
				topologytest.Send(d, to, "a", to.Name)
				topologytest.Send(d, to, "b", to.Name)
			}
			var got []string
			for _, n := range topo.Graph().Nodes {
				got = append(got, fmt.Sprintf("%s %d>%d", n.Kind, c.nodes[n.ID].In, c.nodes[n.ID].Out))
			}
			if got := strings.Join(got, ", "); got != want {
				t.Errorf("tracing %t: counted\n%s\nwant\n%s", c.tracing, got, want)
			}
		}
	}
}

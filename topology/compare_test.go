package topology_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

// shopVersion says how a version of a topology differs from the first one.
type shopVersion struct {
	app                                 string
	options                             []topology.BuilderOption
	before, beside                      func(*topology.Builder, topology.Stream[string, string])
	input, name, output                 string
	values                              serde.Serde[string]
	kept                                []topology.StoreOption
	windows                             topology.Windows
	merged, filtered, ungrouped, spread bool
}

func shopTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String, serde.String)
}

// describedShop builds a version, and reads its description as it comes out of a file.
func describedShop(t testing.TB, change func(*shopVersion)) plan.GraphJSON {
	t.Helper()
	v := shopVersion{app: "shop", input: "in", name: "last", output: "out", windows: topology.Tumbling(time.Hour)}
	change(&v)
	b := topology.NewBuilder(v.app, v.options...)
	if v.before != nil {
		v.before(b, topology.From(b, shopTopic("early"), topology.FromLatest()))
	}
	in := topology.From(b, shopTopic(v.input))
	if v.merged {
		in = in.Merge(topology.From(b, shopTopic("more")))
	}
	if v.filtered {
		in = in.Filter(func(_, v string) bool { return v != "" })
	}
	in.ToTable(topology.KV(v.name, serde.String, v.values, v.kept...)).ToStream().To(shopTopic(v.output))
	if v.beside != nil {
		v.beside(b, in)
	}
	if !v.ungrouped {
		var opts []topology.Option
		if v.spread {
			opts = append(opts, topology.Partitions(8))
		}
		byValue := topology.GroupBy(in, serde.String, func(_, v string) string { return v }, opts...)
		topology.CountWindowed(byValue, v.windows, topology.WindowKV("hourly", serde.String, serde.Int64))
	}
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	text, err := topo.JSON()
	if err != nil {
		t.Fatal(err)
	}
	g, err := plan.ParseJSON(text)
	if err != nil || !reflect.DeepEqual(plan.Compare(g, g), plan.Compare(plan.Describe(topo.Graph()), g)) {
		t.Fatalf("%v:\n%s", err, text)
	}
	return g
}

// Goal: a comparison names what becomes of each part, what is lost (!), and the way of the rollout. Method: versions of one topology
// that differ in one thing, but for the counts of operators.
func TestCompare(t *testing.T) {
	type v = shopVersion
	type stream = topology.Stream[string, string]
	first := func(*v) {}
	unlogged := func(v *v) { v.kept = []topology.StoreOption{topology.ChangelogOff()} }
	counted := func(v *v) {
		v.beside = func(_ *topology.Builder, in stream) {
			in.GroupByKey().Count(topology.KV("count", serde.String, serde.Int64))
		}
	}
	once := func(v *v) { v.options = []topology.BuilderOption{topology.ExactlyOnce()} }
	global := func(v *v) {
		v.beside = func(b *topology.Builder, _ stream) {
			topology.GlobalTableFrom(b, shopTopic("prices"), topology.KV("price", serde.String, serde.String))
		}
	}
	for _, tt := range []struct {
		old, next func(*v)
		want      string
	}{
		{first, first, "rolling: hourly kept, last kept"},
		{first, func(v *v) { v.filtered, v.output = true, "new" }, "rolling: hourly kept, last kept, new added, out removed"},
		{first, once, "rolling: hourly kept, last kept, exactly once changed"},
		{once, first, "rolling: hourly kept, last kept, at least once changed!"},
		{first, global, "rolling: hourly kept, last kept, price added"},
		{first, func(v *v) { v.kept = []topology.StoreOption{topology.InMemory()} }, "rolling: hourly kept, last restored"},
		{first, func(v *v) { v.windows = v.windows.Retention(100 * time.Hour) }, "rolling: hourly kept, last kept"},
		{first, func(v *v) { v.windows = v.windows.Retention(time.Hour) }, "rolling: hourly kept!, last kept"},
		{first, counted, "stop: count empty, hourly kept, last restored"},
		{unlogged, func(v *v) { unlogged(v); counted(v) }, "stop: count empty, hourly kept, last empty!"},
		{first, unlogged, "stop: hourly kept, last empty!"},
		{unlogged, first, "stop: hourly kept, last empty!"},
		{first, func(v *v) { v.name = "latest" }, "stop: hourly kept, last orphaned!, latest empty"},
		{first, func(v *v) { v.merged = true }, "stop: hourly kept, last kept, more added"},
		{first, func(v *v) { v.before = func(_ *topology.Builder, s stream) { s.To(shopTopic("out")) } },
			"stop: hourly restored, last restored, early added"},
		{first, func(v *v) { v.ungrouped = true }, "stop: hourly orphaned!, last kept, shop-hourly-repartition removed!"},
		{first, func(v *v) { v.values = serde.JSON[string]() }, "reset: hourly kept, last incompatible!"},
		{first, func(v *v) { v.windows = topology.Daily("UTC") }, "reset: hourly incompatible!, last kept"},
		{first, func(v *v) { v.input = "other" }, "reset: hourly kept, last incompatible!, in removed, other added"},
		{first, func(v *v) { v.spread = true }, "reset: hourly kept, last kept, shop-hourly-repartition incompatible!"},
		{first, func(v *v) { v.app = "shop2" }, "separate: hourly empty, last empty, in added, out incompatible!"},
		{first, func(v *v) { v.app, v.output = "shop2", "out2" }, "separate: hourly empty, last empty, in added, out2 added"},
	} {
		d := plan.Compare(describedShop(t, tt.old), describedShop(t, tt.next))
		var parts []string
		for _, c := range d.Changes {
			if c.Part != "operators" {
				parts = append(parts, fmt.Sprint(c.Name, " ", c.Fate, map[bool]string{true: "!"}[c.Loses]))
			}
			if c.Name == "early" && !strings.Contains(c.Detail, "newest") || c.Name == "more" && !strings.Contains(c.Detail, "oldest") {
				t.Errorf("input %s: %s", c.Name, c.Detail)
			}
		}
		got := fmt.Sprint(d.Rollout, ": ", strings.Join(parts, ", "))
		if got != tt.want || d.Loses != strings.Contains(got, "!") || (len(d.Reasons) == 0) != (d.Rollout == plan.RolloutRolling) {
			t.Errorf("\n got %s\nwant %s\n%+v", got, tt.want, d)
		}
	}
}

// Goal: any bytes are read as a description or refused, and what is read can be compared; with itself it needs nothing and loses
// nothing. Method: descriptions, whole and damaged.
func FuzzDescription(f *testing.F) {
	known := describedShop(f, func(*shopVersion) {})
	const sub = `{"version":1,"app":"shop","subtopologies":[{"id":0,"nodes":[{"kind":"source","topic":"in"}],"stores":[`
	for _, seed := range []string{"", "[]", "{", sub + `{"name":"last","form":"f"}]}]}`, sub + `{"name":"a","form":"f"},{"name":"a"}]}]}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		g, err := plan.ParseJSON(text)
		if err != nil {
			return
		}
		plan.Compare(known, g)
		plan.Compare(g, known)
		if d := plan.Compare(g, g); d.Rollout != plan.RolloutRolling || d.Loses {
			t.Errorf("with itself: %+v", d)
		}
	})
}

// Goal: stores of sessions and of versions are judged as all others, by their form and by how much of the past they keep. Method:
// versions with another gap, and with another history.
func TestCompareKinds(t *testing.T) {
	with := func(gap, history time.Duration) plan.GraphJSON {
		return describedShop(t, func(v *shopVersion) {
			v.beside = func(_ *topology.Builder, in topology.Stream[string, string]) {
				topology.CountSessions(in.GroupByKey(), topology.Sessions(gap), topology.SessionKV("visits", serde.String, serde.Int64))
				in.ToTable(topology.VersionedKV("price", serde.String, serde.String, history))
			}
		})
	}
	for _, tt := range []struct {
		gap, history time.Duration
		rollout      plan.Rollout
		loses        bool
	}{
		{time.Minute, 2 * time.Hour, plan.RolloutRolling, false},
		{time.Minute, time.Minute, plan.RolloutRolling, true},
		{time.Second, time.Hour, plan.RolloutReset, true},
	} {
		if d := plan.Compare(with(time.Minute, time.Hour), with(tt.gap, tt.history)); d.Rollout != tt.rollout || d.Loses != tt.loses {
			t.Errorf("%+v: %+v", tt, d)
		}
	}
}

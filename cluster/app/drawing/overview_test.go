package drawing

import (
	"context"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/plan"
)

// overviewOf has the topic "orders" feed the type cart, and "billed", which cart writes, feed the type mail.
func overviewOf(t *testing.T, types ...batch.Config) *Overview {
	b := topology.NewBuilder("shop")
	for _, c := range types {
		c.Handle, c.InFlight = func(context.Context, *batch.Batch) ([]batch.Result, error) { return nil, nil }, 1
		m := batch.Define(b, c)
		if input := map[string]string{"cart": "orders", "mail": "billed"}[c.Type]; input != "" {
			batch.Feed(m, topology.From(b, topology.NewTopic(input, serde.String, serde.Bytes)), serde.Bytes)
		}
	}
	if len(types) == 0 {
		topology.From(b, topology.NewTopic("in", serde.String, serde.Bytes)).To(topology.NewTopic("out", serde.String, serde.Bytes))
	}
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return Of(plan.Describe(topo.Graph())).Overview()
}

// Goal: three types are three boxes beside their topics, and only a declared send is drawn as certain. Method: the same types as Go and
// as a worker define them. A topology without actors is the control.
func TestOverview(t *testing.T) {
	const want = "shop\n\nactor type cart\n  <== orders\n  ==> billed\n  --> actor type stock\n\n" +
		"actor type stock\n\nactor type mail\n  <== billed\n"
	types := []batch.Config{{Type: "cart", SendsTo: []string{"stock"}, Emits: []string{"billed"}}, {Type: "stock"}, {Type: "mail"}}
	o := overviewOf(t, types...)
	if got := o.ASCII("shop"); got != want || len(o.Boxes) != 5 {
		t.Errorf("%d boxes:\n%s", len(o.Boxes), got)
	}
	if mermaid, dot := o.Mermaid(), o.Dot("shop"); strings.Count(mermaid, "-->") != 4 || strings.Count(dot, "->") != 4 {
		t.Errorf("%s%s", mermaid, dot)
	}
	for i := range types {
		types[i].SendsTo, types[i].Asks, types[i].EmitsAny = nil, []string{"cart", "stock", "mail"}, true
	}
	o = overviewOf(t, types...)
	declared := strings.Replace(want, "  --> actor type stock\n", "", 1)
	if got := o.ASCII("shop"); !strings.HasPrefix(got, declared+"\nA worker does not declare") {
		t.Error(got)
	}
	if boxes, links := o.declared(); len(boxes) != 5 || len(links) != 3 || len(o.Links) != 3+3*2+3 {
		t.Errorf("%+v", o)
	}
	if o := overviewOf(t); o != nil {
		t.Errorf("%+v", o)
	}
}

package topology_test

import (
	"os"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

// Goal: a description that somebody has kept is judged rightly by later builds. Method: one of version 1, which is never written
// again, against the same topology, and against one with other windows.
func TestDescriptionOfVersionOne(t *testing.T) {
	describe := func(size time.Duration) plan.GraphJSON {
		b := topology.NewBuilder("shop")
		orders := topology.From(b, topology.NewTopic("orders", serde.String, serde.String))
		byItem := topology.GroupBy(orders, serde.String, func(_, item string) string { return item })
		byItem.Count(topology.KV("sold", serde.String, serde.Int64))
		topology.CountWindowed(byItem, topology.Tumbling(size), topology.WindowKV("lately", serde.String, serde.Int64))
		topo, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return plan.Describe(topo.Graph())
	}
	same, other := describe(time.Minute), describe(time.Hour)
	text, err := os.ReadFile("testdata/description-1.json")
	if err != nil {
		t.Fatal(err)
	}
	kept, err := plan.ParseJSON(text)
	if err != nil {
		t.Fatal(err)
	}
	if d := plan.Compare(kept, same); d.Rollout != plan.RolloutRolling || d.Loses {
		t.Errorf("the same: %+v", d)
	}
	if d := plan.Compare(kept, other); d.Rollout == plan.RolloutRolling {
		t.Errorf("other windows: %+v", d)
	}
}

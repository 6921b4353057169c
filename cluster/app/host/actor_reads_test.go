package host

import (
	"testing"

	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// Goal: reads of both stores of an actor type wait for a commit in flight, and no others do. Method: a graph with a third store.
func TestStoresOfActors(t *testing.T) {
	graph := &plan.Graph{App: "shop", Stores: []*plan.Store{
		{Name: mailbox.StateStore("cart")}, {Name: mailbox.SystemStore("cart")}, {Name: "totals"},
	}}
	for i, want := range []bool{true, true, false} {
		q := &queried{app: newView(inside, graph), store: graph.Stores[i]}
		if got := q.holdsActors(); got != want {
			t.Errorf("store %s: %t", q.store.Name, got)
		}
	}
}

package topology_test

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

type (
	basket  struct{ Goods, Buyer string }
	bill    struct{ Cents int }
	receipt struct {
		Basket basket
		Bill   bill
	}
	sealed struct{ amount int } // JSON has nothing of it
)

// receipts joins two streams of structs, groups what comes out by another struct, and keeps the last one; no serde is
// named anywhere.
func receipts(opts ...topology.BuilderOption) (*topology.Topology, error) {
	b := topology.NewBuilder("receipts", opts...)
	joined := topology.JoinStream(topology.From(b, baskets), topology.From(b, bills), topology.Within(time.Minute), "paid",
		func(l basket, r bill) receipt { return receipt{l, r} })
	topology.SelectKey(joined, nil, func(_ string, r receipt) bill { return r.Bill }).ToTable(lastReceipt).ToStream().To(paidBaskets)
	return b.Build()
}

var (
	baskets     = topology.NewTopic[string, basket]("baskets", nil, nil)
	bills       = topology.NewTopic[string, bill]("bills", nil, nil)
	paidBaskets = topology.NewTopic[bill, receipt]("paid-baskets", nil, nil)
	lastReceipt = topology.KV[bill, receipt]("last-receipt", nil, nil)
)

// Goal: with StructsAsJSON a topology of structs names no serde at all: not for topics, after joins and other keys, nor
// for stores; without it each place is a fault that names the option. What JSON would lose is a fault in any case.
// Method: the same topology with and without; a struct without exported fields.
func TestStructsAsJSON(t *testing.T) {
	topo, err := receipts(topology.StructsAsJSON())
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo)
	topologytest.Send(d, baskets, "1", basket{"a gear wheel", "Ada"})
	topologytest.Send(d, bills, "1", bill{1200})
	want := receipt{basket{"a gear wheel", "Ada"}, bill{1200}}
	topologytest.Expect(d, paidBaskets, topologytest.P(bill{1200}, want))
	if got, ok := topologytest.Store(d, lastReceipt, bill{1200}); !ok || got != want {
		t.Errorf("the store has %+v, %t", got, ok)
	}
	if _, err := receipts(); err == nil || strings.Count(err.Error(), "topology.StructsAsJSON()") < 4 {
		t.Errorf("without the option: %v", err)
	}
	b := topology.NewBuilder("sealed", topology.StructsAsJSON())
	topology.From(b, topology.NewTopic[string, sealed]("sealed", serde.String, nil)).
		Filter(func(_ string, s sealed) bool { return s.amount > 0 }).ForEach(func(string, sealed) {})
	if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), "no serde for its value") {
		t.Errorf("a struct of which JSON has nothing: %v", err)
	}
}

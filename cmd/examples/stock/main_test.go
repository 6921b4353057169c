//go:build integration

package main

import (
	"testing"

	"github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: an order is accepted while there is enough, and one that is rejected takes nothing, also when the rows were lost in
// between.
// Method: the test driver.
func TestStock(t *testing.T) {
	topo, err := Stock()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo)
	topologytest.Send(d, Deliveries, "cup", 5)
	topologytest.Send(d, Orders, "cup", Order{1, 3})
	d.LoseState()
	for _, o := range []Order{{2, 3}, {3, -1}, {4, 2}} {
		topologytest.Send(d, Orders, "cup", o)
	}
	topologytest.Expect(d, Answers,
		topologytest.P("cup", Answer{Order{1, 3}, true, 2}), topologytest.P("cup", Answer{Order{2, 3}, false, 2}),
		topologytest.P("cup", Answer{Order{3, -1}, false, 2}), topologytest.P("cup", Answer{Order{4, 2}, true, 0}))
	if n, ok := topologytest.Store(d, OnHand, "cup"); n != 0 || !ok {
		t.Errorf("on hand: %d, %v", n, ok)
	}
}

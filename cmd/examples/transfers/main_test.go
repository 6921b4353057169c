//go:build integration

package main

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: an offer is either accepted or refunded, once, also when the rows were lost in between.
// Method: the test driver, with its fake clock.
func TestTransfers(t *testing.T) {
	topo, err := Transfers()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo)
	expect := func(id string, c Command, succeeds bool, ada, bob int64) {
		t.Helper()
		_, err := topologytest.CallActor(d, Transfer, id, c)
		from, _ := topologytest.Store(d, Account.Store(), "ada")
		to, _ := topologytest.Store(d, Account.Store(), "bob")
		if succeeds != (err == nil) || from.Euros != ada || to.Euros != bob {
			t.Errorf("%s: %v; ada has %d and bob %d, want %d and %d", id, err, from.Euros, to.Euros, ada, bob)
		}
	}
	offer := func(euros int64) Command { return Command{Offer: &Offer{"ada", "bob", euros, 60}} }
	if _, err := topologytest.CallActor(d, Account, "ada", Booking{100}); err != nil {
		t.Fatal(err)
	}
	expect("rent", offer(60), true, 40, 0)
	expect("gift", offer(25), true, 15, 0)
	expect("car", offer(16), true, 15, 0)
	expect("theft", offer(-5), false, 15, 0)
	d.LoseState()
	d.Advance(59 * time.Second)
	expect("rent", Command{Accept: true}, true, 15, 60)
	d.Advance(2 * time.Second)
	for _, id := range []string{"rent", "gift", "car"} {
		expect(id, Command{Accept: true}, false, 40, 60)
	}
	topologytest.Expect(d, Statuses, topologytest.P("rent", offered), topologytest.P("gift", offered), topologytest.P("car", declined),
		topologytest.P("rent", accepted), topologytest.P("gift", timedOut))
}

//go:build integration

package main

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: an event goes to every service that wants its kind, and to no other. Method: one event of each kind on the test driver.
func TestReplicator(t *testing.T) {
	topo, err := Replicator()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo)
	for _, key := range []string{"heartbeat/a", "chat/a", "purchase/b", "report/c", "subscription/a", "chatter/a"} {
		topologytest.Send(d, Events, key, []byte("{}"))
	}
	for i, want := range [][]string{{"chat/a"}, {"purchase/b", "subscription/a"}, {"chat/a", "report/c"}} {
		var got []string
		for _, r := range topologytest.Read(d, Services[i].Topic) {
			got = append(got, r.Key)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has %v, want %v", Services[i].Topic.Name, got, want)
		}
	}
}

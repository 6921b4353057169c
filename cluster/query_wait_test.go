//go:build node || integration

package cluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: a caller that queries a state store right after a start, and asks to wait, gets the row and no error: the application
// does not exist yet, then its task starts. Without waiting it gets an error at once, and in any case at its deadline. Method:
// query the node and a client of it before the second Run begins.
func TestQueriesThatWait(t *testing.T) {
	m := start(t, cluster.Config{})
	latest := topology.KV("latest", serde.String, serde.String)
	b := topology.NewBuilder("keeps")
	topology.From(b, topology.NewTopic("in", serde.String, serde.String)).ToTable(latest)
	topo := built(t, b)
	r := run(m, topo)
	put(t, m, "in", 0, "a")
	for tick := time.Tick(5 * time.Millisecond); ; <-tick {
		if _, ok, err := topology.Get(testContext(t), m, "keeps", latest, "a", topology.WaitRunning()); err != nil {
			t.Fatal(err)
		} else if ok {
			break
		}
	}
	stopRun(t, r)
	if _, _, err := topology.Get(testContext(t), m, "keeps", latest, "a"); fault.CodeOf(err) != fault.UnknownApp {
		t.Errorf("who does not wait gets %v", err)
	}
	short, cancel := context.WithTimeout(testContext(t), 300*time.Millisecond)
	defer cancel()
	if _, _, err := topology.Get(short, m, "keeps", latest, "a", topology.WaitRunning()); fault.CodeOf(err) != fault.UnknownApp {
		t.Errorf("whose time is over gets %v", err)
	}
	got := make(chan error, 2)
	for _, q := range []topology.Querier{m, m.Client()} {
		go func() {
			n := 0
			for row, err := range topology.Scan(testContext(t), q, "keeps", latest, topology.WaitRunning()) {
				if err != nil || row.Value != "a" {
					t.Errorf("scanned %+v, %v", row, err)
				}
				n++
			}
			v, ok, err := topology.Get(testContext(t), q, "keeps", latest, "a", topology.WaitRunning())
			if n != 1 || !ok || v != "a" {
				t.Errorf("%d rows; %q, %t", n, v, ok)
			}
			got <- err
		}()
	}
	r = run(m, topo)
	for range 2 {
		if err := <-got; err != nil {
			t.Error(err)
		}
	}
	stopRun(t, r)
}

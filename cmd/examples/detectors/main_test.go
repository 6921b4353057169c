//go:build integration

package main

import (
	"testing"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

func driver(t *testing.T, build func() (*topology.Topology, error)) *topologytest.Driver {
	t.Helper()
	topo, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return topologytest.New(t, topo)
}

// Goal: upstream keys logins by their user, and downstream sums the alerts of all detectors. Method: the test driver, job by job.
func TestEnds(t *testing.T) {
	d := driver(t, Upstream)
	topologytest.Send(d, Raw, "web-1", Login{})
	topologytest.Send(d, Raw, "web-1", Login{User: "Ada"})
	topologytest.Expect(d, Logins, topologytest.P("ada", Login{User: "Ada"}))

	d = driver(t, Downstream)
	a, b := Alert{"a", "", 10}, Alert{"b", "", 5}
	topologytest.Send(d, Alerts, "ada", a)
	topologytest.Send(d, Alerts, "ada", b)
	topologytest.Expect(d, Risks, topologytest.P("ada", Risk{10, a}), topologytest.P("ada", Risk{15, b}))
}

// Goal: each detector finds what it is for, and nothing else. Method: the same logins for all, on the test driver.
func TestDetectors(t *testing.T) {
	finds := func(build func() (*topology.Topology, error), want ...Alert) {
		t.Helper()
		d := driver(t, build)
		guess := Login{Country: "NZ", Failed: true}
		for _, l := range []Login{{Country: "GB"}, guess, guess, {Country: "GB"}, guess, guess, {Country: "US"}} {
			topologytest.Send(d, Logins, "ada", l)
		}
		var pairs []topologytest.Pair[string, Alert]
		for _, a := range want {
			pairs = append(pairs, topologytest.P("ada", a))
		}
		topologytest.Expect(d, Alerts, pairs...)
	}
	finds(Travel, Alert{"travel", "from GB to US", 5})
	finds(func() (*topology.Topology, error) { return Guessing(1) }, Alert{"guessing v1", "3 failures", 10})
	finds(func() (*topology.Topology, error) { return Guessing(2) },
		Alert{"guessing v2", "3 failures", 10}, Alert{"guessing v2", "4 failures", 20})
}

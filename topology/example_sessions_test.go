package topology_test

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Clicks and purchases make the sessions of a user together. Each is written once, when it is over, if anything was bought.
func ExampleCogroupSessions() {
	type Visit struct{ Clicks, Cents int64 }
	visits := topology.SessionKV("visits", serde.String, serde.JSON[Visit]())

	b := topology.NewBuilder("shop")
	clicks := topology.From(b, topology.NewTopic("clicks", serde.String, serde.String))
	purchases := topology.From(b, topology.NewTopic("purchases", serde.String, serde.Int64))
	both := topology.Cogroup(func() Visit { return Visit{} },
		topology.Adding(clicks.GroupByKey(), func(_, _ string, v Visit) Visit { return Visit{v.Clicks + 1, v.Cents} }),
		topology.Adding(purchases.GroupByKey(), func(_ string, cents int64, v Visit) Visit { return Visit{v.Clicks, v.Cents + cents} }))
	merge := func(_ string, a, b Visit) Visit { return Visit{a.Clicks + b.Clicks, a.Cents + b.Cents} }
	topology.CogroupSessions(both, topology.Sessions(30*time.Minute), merge, visits).
		Filter(func(_ topology.Session[string], v Visit) bool { return v.Cents > 0 }).
		Suppress("buyers", topology.UntilWindowsClose()).
		ToStream().To(topology.NewTopic("buyers", topology.SessionSerde(serde.String), serde.JSON[Visit]()))

	topo, err := b.Build()
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, s := range topo.Graph().Stores {
		fmt.Println(s.Name, s.Kind, s.Changelog)
	}
	// Output:
	// buyers suppress shop-buyers-changelog
	// visits session shop-visits-changelog
}

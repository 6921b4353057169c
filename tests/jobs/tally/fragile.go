package tally

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// PerKey is the store of Fragile.
var PerKey = topology.KV("per-key", serde.String, serde.Int64)

// Fragile counts the records of APP.in by key, into APP.out. The value "bad" ends its run, and an empty value crashes its task.
func Fragile(app string) (*topology.Topology, error) {
	b := topology.NewBuilder(app)
	in := topology.From(b, topology.NewTopic(app+".in", serde.String, serde.String))
	checked := topology.TryMapValues(in, func(_ context.Context, r topology.Record[string, string]) (string, error) {
		if r.Value == "bad" {
			return "", errors.New("a bad value")
		}
		return r.Value[:1], nil
	})
	checked.GroupByKey().Count(PerKey).ToStream().To(topology.NewTopic(app+".out", serde.String, serde.Int64))
	return b.Build()
}

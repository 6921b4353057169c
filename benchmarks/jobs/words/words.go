package words

import (
	"strings"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Count counts the words of the topic app-lines into app-counts.
func Count(app string, exact bool) (*topology.Topology, error) {
	var opts []topology.BuilderOption
	if exact {
		opts = append(opts, topology.ExactlyOnce())
	}
	b := topology.NewBuilder(app, opts...)
	words := topology.FlatMapValues(topology.From(b, topology.NewTopic(app+"-lines", serde.String, serde.String)), strings.FieldsSeq)
	topology.GroupBy(words, serde.String, func(_, w string) string { return w }, topology.Named("words")).
		Count(topology.KV("seen", serde.String, serde.Int64)).
		ToStream().To(topology.NewTopic(app+"-counts", serde.String, serde.Int64))
	return b.Build()
}

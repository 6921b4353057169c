package sql

import (
	"context"

	"github.com/millstream-io/millstream/topology"
)

// Print builds the topology of PRINT, which passes each record of a topic to show as it is stored. A null key or value is marked
// in r.
//
// Deprecated: use topology.From with a Topic[[]byte, []byte], and topology.TryForEach.
func Print(
	app, topic string, start topology.SourceOption, show func(ctx context.Context, r topology.Record[[]byte, []byte]) error,
) (*topology.Topology, error) {
	b := topology.NewBuilder(app)
	topology.TryForEach(topology.From(b, topology.Topic[[]byte, []byte]{Name: topic}, start), show)
	return b.Build()
}

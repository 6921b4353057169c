package sql

import (
	"context"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Print builds the topology of PRINT: each record of a topic goes to show as it is stored. A null key or value is marked in r.
//
// It stands here for the types of its stream: each further pair of them has all operators compiled once more.
func Print(
	app, topic string, start topology.SourceOption, show func(ctx context.Context, r topology.Record[[]byte, []byte]) error,
) (*topology.Topology, error) {
	b := topology.NewBuilder(app)
	records := topology.From(b, topology.Topic[key, row.Row]{Name: topic, Key: keys, Value: undecoded{}}, start)
	topology.TryForEach(records, func(ctx context.Context, r topology.Record[key, row.Row]) error {
		raw := topology.Record[[]byte, []byte]{Key: []byte(r.Key.text), NullKey: r.NullKey, NullValue: r.NullValue, Meta: r.Meta}
		if !r.NullValue {
			raw.Value = []byte(r.Value[0].Text)
		}
		return show(ctx, raw)
	})
	return b.Build()
}

// undecoded has the bytes of a value as the one column of a row.
type undecoded struct{}

func (undecoded) Append(dst []byte, _ serde.Info, r row.Row) ([]byte, error) {
	return append(dst, r[0].Text...), nil
}

func (undecoded) Decode(b []byte, _ serde.Info) (row.Row, error) {
	return row.Row{row.FromText(string(b))}, nil
}

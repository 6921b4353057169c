package dataflow

import (
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// withKeys sets the record keys by which a DSL operator stores rows. Unlike SelectKey it causes no repartition, and a key may be null.
func withKeys[K any](s topology.Stream[K, row.Row], keyOf func(row.Row) source.Key) stream {
	create := func() topology.Processor[K, row.Row, source.Key, row.Row] { return keySetter[K](keyOf) }
	return topology.Process(s, create, topology.Transparent()).WithSerdes(source.Keys, nil)
}

type keySetter[K any] func(row.Row) source.Key

func (keySetter[K]) Init(*processorContext) error { return nil }
func (keySetter[K]) Close() error                 { return nil }

func (keyOf keySetter[K]) Process(ctx *processorContext, r topology.Record[K, row.Row]) error {
	key := keyOf(r.Value)
	ctx.Forward(record{Key: key, NullKey: !key.Set, Value: r.Value, Meta: r.Meta})
	return nil
}

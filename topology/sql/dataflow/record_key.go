package dataflow

import (
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// withKeys sets the record keys by which a DSL operator stores rows. Unlike SelectKey it causes no repartition, and a key may be null.
func withKeys[K any](s topology.Stream[K, row.Row], keyOf func(row.Row) source.Key) stream {
	return keySetter[K]{keyOf: keyOf}.after(s)
}

// withJoinKeys is withKeys for an input of a join. The join counts a row with a null key as skipped, unless it pads that side. That is
// right only for ksqlDB: in standard SQL such a row just has no match.
func (l *lowering) withJoinKeys(s stream, padded bool, keyOf func(row.Row) source.Key) stream {
	return keySetter[source.Key]{keyOf: keyOf, dropsNulls: !padded && !l.ksql}.after(s)
}

type keySetter[K any] struct {
	keyOf      func(row.Row) source.Key
	dropsNulls bool
}

func (k keySetter[K]) after(s topology.Stream[K, row.Row]) stream {
	create := func() topology.Processor[K, row.Row, source.Key, row.Row] { return k }
	return topology.Process(s, create, topology.Transparent()).WithSerdes(source.Keys, nil)
}

func (keySetter[K]) Init(*processorContext) error { return nil }
func (keySetter[K]) Close() error                 { return nil }

func (k keySetter[K]) Process(ctx *processorContext, r topology.Record[K, row.Row]) error {
	if key := k.keyOf(r.Value); key.Set || !k.dropsNulls {
		ctx.Forward(record{Key: key, NullKey: !key.Set, Value: r.Value, Meta: r.Meta})
	}
	return nil
}

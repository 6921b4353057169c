package dataflow

import (
	"context"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Table reads the committed rows of a running query's sink from its state store. Rows have all columns of the sink, and come with
// their ROWTIME. The functions block, and their errors are those of topology.Querier and of emit.
type Table struct {
	// Get finds the row with a key, whose values have the order and the types of the sink's key columns.
	Get func(ctx context.Context, q topology.Querier, key row.Row, emit func(r row.Row, timeMs int64) error) error
	// Scan finds all rows.
	Scan func(ctx context.Context, q topology.Querier, emit func(r row.Row, timeMs int64) error) error
	// Computes says that reading evaluates the query's expressions, which only the Interruptible of its graph can end.
	Computes bool
	// LacksTimes says that a row's time may be later than its ROWTIME, because input that changes no result advances it too.
	LacksTimes bool
}

// tableReader reads the rows of a sink from a store.
type tableReader struct {
	app        string
	store      store
	storeKey   func(key row.Row) []byte
	decode     func(stored []byte) (row.Row, error) // the row is nil if the query drops it
	owner      operator.Key                         // the values of a key that decide its partition
	partitions int
	foreign    bool
}

// newTableReader leaves storeKey and decode to the caller.
func newTableReader(app string, s store, f flow, key []int) *tableReader {
	return &tableReader{
		app: app, store: s, partitions: f.partitions, foreign: f.foreign || !f.by.within(key),
		owner: operator.NewKey(pick(f.columns, key), f.by.through(key).first()),
	}
}

// newTable reads the store of an operator.LiveRows.
func newTable(app string, s store, f flow, columns []int) *Table {
	r, key := newTableReader(app, s, f, columns), operator.NewKey(pick(f.columns, columns), sequence(0, len(columns)))
	r.storeKey = func(values row.Row) []byte { return key.Append(nil, values) }
	r.decode = func(stored []byte) (row.Row, error) { return operator.NewestRow(stored, len(f.columns)) }
	return &Table{Get: r.get, Scan: r.scan}
}

func (r *tableReader) partitionsOf(key row.Row) (first, last records.Partition) {
	if r.foreign {
		return 0, records.Partition(r.partitions - 1)
	}
	first = records.PartitionFor([]byte(partitionKey(&r.owner, key).Text), r.partitions)
	return first, first
}

func (r *tableReader) get(ctx context.Context, q topology.Querier, key row.Row, emit func(row.Row, int64) error) error {
	for p, last := r.partitionsOf(key); p <= last; p++ {
		stored, ok, err := topology.GetRow(ctx, q, r.app, r.store.handle, r.storeKey(key), topology.OnPartition(p))
		if ok {
			err = r.give(stored, emit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *tableReader) scan(ctx context.Context, q topology.Querier, emit func(row.Row, int64) error) error {
	for stored, err := range topology.Scan(ctx, q, r.app, r.store.handle) {
		if err == nil {
			err = r.give(stored, emit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *tableReader) give(stored topology.Row[[]byte, []byte], emit func(row.Row, int64) error) error {
	if !operator.IsGroup(stored.Key) {
		return nil
	}
	values, err := r.decode(stored.Value)
	if err != nil || values == nil {
		return err
	}
	return emit(values, stored.Time.UnixMilli())
}

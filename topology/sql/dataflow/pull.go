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
}

// tableReader reads the store of an operator.LiveRows.
type tableReader struct {
	app        string
	store      store
	width      int
	key, owner operator.Key // over the values of a key: all, and those that decide its partition
	partitions int
	foreign    bool
}

func newTable(app string, s store, f flow, key []int) *Table {
	columns := pick(f.columns, key)
	r := &tableReader{
		app: app, store: s, width: len(f.columns), partitions: f.partitions, foreign: f.foreign,
		key: operator.NewKey(columns, sequence(0, len(key))), owner: operator.NewKey(columns, f.by.through(key).first()),
	}
	return &Table{Get: r.get, Scan: r.scan}
}

func (r *tableReader) get(ctx context.Context, q topology.Querier, key row.Row, emit func(row.Row, int64) error) error {
	first := records.PartitionFor([]byte(partitionKey(&r.owner, key).Text), r.partitions)
	last := first
	if r.foreign {
		first, last = 0, records.Partition(r.partitions-1)
	}
	for p := first; p <= last; p++ {
		stored, ok, err := topology.GetRow(ctx, q, r.app, r.store.handle, r.key.Append(nil, key), topology.OnPartition(p))
		if ok {
			err = r.decode(stored, emit)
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
			err = r.decode(stored, emit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *tableReader) decode(stored topology.Row[[]byte, []byte], emit func(row.Row, int64) error) error {
	values, err := operator.NewestRow(stored.Value, r.width)
	if err != nil {
		return err
	}
	return emit(values, stored.Time.UnixMilli())
}

package legacy

import (
	"context"
	"iter"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// kept is the state store from which the rows of a query's table can be built.
type kept struct {
	store      keptStore
	windowed   bool
	windows    topology.Windows
	keyTypes   keyTypes
	keyItems   []int // the sink's column for each value of a key
	partitions int
	spread     bool // keys are partitioned by their hash; otherwise by some producer's partitioner
	computes   bool // see Store.Computes
	// present builds a row of the sink from a stored row, or returns nil if the query drops it.
	present func(k key, startMs int64, stored row.Row) row.Row
}

// keptStore is a state store with or without windows. No exported type may refer to a generic store or stream, because each
// package that names such a type compiles the DSL for rows again.
type keptStore interface {
	get(ctx context.Context, s search, k key, opts []topology.QueryOption) error
	scan(ctx context.Context, s search) error
}

// search holds where stored rows are queried, and the function that receives them.
type search struct {
	querier  topology.Querier
	app      string
	from, to time.Time // bounds of the windows' starts
	found    func(k key, startMs int64, stored row.Row, at time.Time) error
}

type plainStore struct{ store topology.Store[key, row.Row] }

func (p plainStore) get(ctx context.Context, s search, k key, opts []topology.QueryOption) error {
	r, ok, err := topology.GetRow(ctx, s.querier, s.app, p.store, k, opts...)
	if !ok {
		return err
	}
	return s.found(k, 0, r.Value, r.Time)
}

func (p plainStore) scan(ctx context.Context, s search) error {
	for r, err := range topology.Scan(ctx, s.querier, s.app, p.store) {
		if err == nil {
			err = s.found(r.Key, 0, r.Value, r.Time)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

type windowStore struct {
	store topology.WindowStore[key, row.Row]
}

func (w windowStore) get(ctx context.Context, s search, k key, opts []topology.QueryOption) error {
	return w.give(s, topology.WindowRange(ctx, s.querier, s.app, w.store, k, s.from, s.to, opts...))
}

func (w windowStore) scan(ctx context.Context, s search) error {
	return w.give(s, topology.WindowScan(ctx, s.querier, s.app, w.store, s.from, s.to))
}

func (windowStore) give(s search, rows iter.Seq2[topology.Row[topology.Windowed[key], row.Row], error]) error {
	for r, err := range rows {
		if err == nil {
			err = s.found(r.Key.Key, r.Key.Start.UnixMilli(), r.Value, r.Time)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

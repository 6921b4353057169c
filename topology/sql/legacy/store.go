package legacy

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Store reads the rows of a query's table from its state store, for queries of the relational planner.
type Store struct{ plan *Plan }

// StoreOf returns false if no state store has the rows of the plan's sink.
func StoreOf(p *Plan) (_ Store, ok bool) { return Store{p}, p.kept != nil && p.Sink.Table }

// Complete reports whether the store has all windows that start at fromMs or later, given that no task is past a stream time.
func (s Store) Complete(fromMs int64, streamTime time.Time) bool {
	return (&puller{kept: s.plan.kept, from: time.UnixMilli(fromMs)}).complete(streamTime)
}

// Computes reports whether Read evaluates more than columns and the results of aggregates. Only the Interruptible of the query's graph
// can end such expressions.
func (s Store) Computes() bool { return s.plan.kept.computes }

func (q *query) computesOnRead() bool {
	if q.Having != nil || q.grouping == nil && q.Where != nil {
		return true
	}
	return slices.ContainsFunc(q.items, func(it item) bool {
		switch e := it.expr.(type) {
		case *syntax.ColumnRef:
			return false
		case *syntax.Call:
			return !expr.IsAggregate(e.Name.Text)
		}
		return true
	})
}

// Read passes the sink's committed rows to emit: those with the given values of its key columns, or all if keys is nil, whose windows
// start in [fromMs, toMs). It blocks.
func (s Store) Read(
	ctx context.Context, q topology.Querier, keys []row.Row, fromMs, toMs int64, emit func(r row.Row, startMs, timeMs int64) error,
) error {
	kept, columns := s.plan.kept, s.plan.Sink.KeyColumns()
	p := &puller{byKey: keys != nil, app: s.plan.Topology.App(), kept: kept, from: time.UnixMilli(fromMs), to: time.UnixMilli(toMs)}
	for _, given := range keys {
		var values row.Row
		for _, column := range kept.keyItems {
			values = append(values, given[slices.Index(columns, column)])
		}
		p.keys = append(p.keys, kept.keyTypes.Encode(values))
	}
	return p.find(ctx, q, func(k key, startMs int64, stored row.Row, at time.Time) error {
		if r := kept.present(k, startMs, stored); r != nil {
			return emit(r, startMs, at.UnixMilli())
		}
		return nil
	})
}

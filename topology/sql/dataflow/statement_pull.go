package dataflow

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// WindowTable is Table for the sink of a WINDOW clause.
type WindowTable struct {
	// Read finds the rows of a key, or with nil of all keys, whose windows start from fromMs to toMs inclusive.
	Read func(ctx context.Context, q topology.Querier, key row.Row, fromMs, toMs int64,
		emit func(r row.Row, startMs, timeMs int64) error) error
	// Complete reports whether the store has all windows from fromMs on, given that no task is past a stream time. It drops old
	// windows that the topic still has.
	Complete func(fromMs int64, streamTime time.Time) bool
	// Computes is that of Table.
	Computes bool
}

// keptRows is a store from which the rows of a node can be computed, so that a statement needs no store for its result.
type keptRows struct {
	store      store
	key        columnSets // the node's columns that form a store key, without the window
	storeKey   func(values row.Row) []byte
	decode     func(stored []byte) (row.Row, error)
	prepare    func() error // compiles what decode evaluates; it may be nil
	onlyGroups bool         // the store has one entry for each row of the node, and no others
}

// keptGroups describes a store that has one entry for each row of a node, under the store key of some columns.
func keptGroups(n *rel.Node, s store, columns []int, decode func([]byte) (row.Row, error)) keptRows {
	key := operator.NewKey(pick(n.Columns, columns), sequence(0, len(columns)))
	storeKey := func(values row.Row) []byte { return key.Append(nil, values) }
	return keptRows{store: s, key: setsOf(columns), storeKey: storeKey, decode: decode, onlyGroups: true}
}

// keepGroups offers the store of an aggregate for pull queries. a must not be in use.
func (l *lowering) keepGroups(n *rel.Node, s store, a *operator.Aggregate, of aggregation) {
	if a.Accumulator.ReadsValues() {
		return
	}
	kept := keptGroups(n, s, setsOf(a.Key.Columns[a.Key.Bounds:]).through(a.Outputs).first(), a.Decode)
	kept.onlyGroups = !a.Accumulator.KeepsValues()
	kept.prepare = func() error {
		compiler := l.compiler
		compiler.Scope.Builds = func() {} // the calls are counted already
		calls, err := of.compile(compiler)
		a.Accumulator = operator.NewAccumulator(calls, false, nil)
		return err
	}
	l.kept[n] = kept
}

// keepTable offers the store of a copied table, whose rows have width values, for pull queries.
func (l *lowering) keepTable(in *input, s store, width int) {
	columns := in.slots(in.keyFields())
	if in.WindowMs > 0 || slices.Contains(columns, -1) {
		return
	}
	fields := in.copied.Op.(*rel.Scan).Fields
	key, slots := operator.NewKey(pick(in.Fields(), in.keyFields()), sequence(0, len(columns))), in.slots(fields)
	l.kept[in.copied] = keptRows{
		store: s, key: setsOf(columns).through(slots),
		storeKey: func(values row.Row) []byte { return operator.TableKey(nil, partitionKey(&key, values).Text) },
		decode: func(stored []byte) (row.Row, error) {
			r, err := operator.TableRow(stored, width)
			if err != nil || r == nil {
				return nil, err
			}
			return source.Pick(r, slots), nil
		},
	}
}

// servePulls sets Plan.Table or Plan.Windows, if the sink's rows follow from keptRows.
func (l *lowering) servePulls() error {
	base, above := selected(l.query.Plan.Root)
	kept, ok := l.kept[base]
	if !ok || !l.plan.Upsert || (kept.store.windows != nil) != (l.plan.Sink.WindowMs > 0) {
		return nil
	}
	// The query has reported a failure when it wrote the row. A reader must not report it again.
	scope := &l.compiler.Scope
	scope.Failed, scope.Misread = nil, nil
	defer func() { scope.Failed, scope.Misread = l.env.Failed, l.env.Failed }()
	if kept.prepare != nil {
		if err := kept.prepare(); err != nil {
			return err
		}
	}
	f, sinkKey, width := l.flows[base], l.plan.Sink.KeyColumns(), len(l.plan.Sink.Columns)
	f.unique = kept.key
	var maps []operator.Map
	for _, n := range above {
		m, err := l.rowMap(n)
		if err != nil {
			return err
		}
		if maps = append(maps, m); isProject(n) {
			f = f.through(n.Columns, copiedColumns(n.Op.(*rel.Project)))
		}
	}
	order := f.unique.through(sinkKey).first()
	truncated := func(i int) bool { // then the store keeps rows apart that the topic merges
		return micros.Any(l.query.Plan.Root.Columns[i].Type, micros.Fine) && !micros.Any(l.plan.Sink.Columns[i].Type, micros.Fine)
	}
	if len(order) != len(sinkKey) || slices.ContainsFunc(sinkKey, truncated) {
		return nil
	}
	r := newTableReader(l.options.App, kept.store, f, sinkKey)
	r.storeKey = func(key row.Row) []byte { return kept.storeKey(source.Pick(key, order)) }
	r.decode = func(stored []byte) (row.Row, error) {
		values, err := kept.decode(stored)
		for i := 0; i < len(maps) && values != nil; i++ {
			values, _ = maps[i](values) // a row that is too wide was not written either
		}
		return values[:min(len(values), width)], err
	}
	computes := slices.ContainsFunc(above, evaluates)
	if kept.store.windows == nil {
		l.plan.Table = &Table{Get: r.get, Scan: r.scan, Computes: computes}
	} else {
		l.plan.Windows = &WindowTable{Read: r.readWindows, Complete: r.hasWindows, Computes: computes}
	}
	return nil
}

// evaluates reports whether a Project or a Filter does more than copy columns.
func evaluates(n *rel.Node) bool {
	return !isProject(n) || slices.Contains(copiedColumns(n.Op.(*rel.Project)), -1)
}

func (r *tableReader) hasWindows(fromMs int64, streamTime time.Time) bool {
	last, some := r.store.windows.LastExpired(streamTime.UnixMilli())
	return !some || last < fromMs
}

func (r *tableReader) readWindows(
	ctx context.Context, q topology.Querier, key row.Row, fromMs, toMs int64, emit func(row.Row, int64, int64) error,
) (err error) {
	const latest = 1 << 50 // far beyond any window, and far from an overflow
	if fromMs, toMs = max(fromMs, 0), min(toMs, latest); fromMs > toMs {
		return nil
	}
	give := func(rows iter.Seq2[topology.Row[topology.Windowed[[]byte], []byte], error]) error {
		for stored, err := range rows {
			if err == nil {
				err = r.give(topology.Row[[]byte, []byte]{Key: stored.Key.Key, Value: stored.Value, Time: stored.Time},
					func(values row.Row, timeMs int64) error { return emit(values, stored.Key.Start.UnixMilli(), timeMs) })
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	handle, from, to := r.store.windowHandle(), time.UnixMilli(fromMs), time.UnixMilli(toMs+1)
	if key == nil {
		return give(topology.WindowScan(ctx, q, r.app, handle, from, to))
	}
	for p, last := r.partitionsOf(key); p <= last && err == nil; p++ {
		err = give(topology.WindowRange(ctx, q, r.app, handle, r.storeKey(key), from, to, topology.OnPartition(p)))
	}
	return err
}

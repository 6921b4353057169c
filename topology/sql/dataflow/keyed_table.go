package dataflow

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// keyedTable is a node whose rows can be looked up by the primary key of its source tables, in the stores of those tables.
type keyedTable struct {
	rows  topology.Table[source.Key, row.Row]
	stage *stage
}

// tableLayout says how the sources of a keyedTable are stored.
type tableLayout struct {
	key        []row.Column // the primary key, possibly widened
	partitions int
	historyMs  int64  // of a versioned store; 0: it has no versions
	reader     *stage // that it meets, before any repartition; may be nil
}

// primaryKey returns the columns that hold the key of a node that can be a keyedTable, and otherwise nil.
func (l *lowering) primaryKey(n *rel.Node) columnSets {
	key, known := l.primaryKeys[n]
	if known || l.volatile(n) != nil {
		return key
	}
	switch op := n.Op.(type) {
	case *rel.Scan:
		if in := l.inputs[op.Source.Topic]; in.Table {
			key = setsOf(in.keyFields()).through(in.canonical(op.Fields))
		}
	case *rel.Filter:
		key = l.primaryKey(n.Inputs[0])
	case *rel.Project:
		key = l.primaryKey(n.Inputs[0]).through(widenedColumns(op))
	case *rel.Join:
		if l.joinsByKey(n) {
			var sides [2]flow
			for i, input := range n.Inputs {
				sides[i].columns, sides[i].by = input.Columns, l.primaryKey(input)
			}
			key, _ = joinedKeys(op.Kind, sides, keyColumns(op.Keys))
		}
	}
	l.primaryKeys[n] = key
	return key
}

// widenedColumns is copiedColumns, with casts that only widen a column.
func widenedColumns(op *rel.Project) []int {
	from := copiedColumns(op)
	for i, e := range op.Exprs {
		if cast, ok := e.(*syntax.Cast); ok {
			if ref, ok := cast.X.(*rel.Ref); ok && widens(ref.Type, cast.Type) {
				from[i] = ref.Column
			}
		}
	}
	return from
}

func widens(from, to row.Type) bool {
	common, ok := expr.Common(from, to)
	return ok && common.Equal(to) && from.Kind != row.Varchar && to.Kind != row.Timestamp
}

// keyEquations returns the join's equations in the order of one side's primary key, or nil unless they are exactly those of that key.
func (l *lowering) keyEquations(n *rel.Node, side int) []rel.JoinKey {
	keys := n.Op.(*rel.Join).Keys
	at := l.primaryKey(n.Inputs[side]).through(keyColumns(keys)[side])
	if at == nil || len(at) != len(keys) || slices.ContainsFunc(keys, func(k rel.JoinKey) bool { return k.NullEqual }) {
		return nil
	}
	return pick(keys, at.first())
}

// joinsByKey reports whether n is ksqlDB's join of two tables on their primary keys.
func (l *lowering) joinsByKey(n *rel.Node) bool {
	op, ok := n.Op.(*rel.Join)
	if !ok || !l.ksql || op.Lookup || op.AsOf != nil || op.Condition != nil || op.Bounds != nil || op.Kind == rel.Semi || op.Kind == rel.Anti {
		return false
	}
	left := l.keyEquations(n, 0)
	return left != nil && slices.Equal(left, l.keyEquations(n, 1))
}

// tableJoin lowers a node that joinsByKey. It needs no store of its own, and a result has the later time of its rows.
func (l *lowering) tableJoin(n *rel.Node) (flow, error) {
	layout := l.layoutFor(n, 0)
	t, err := l.keyedTable(n, layout)
	if err != nil {
		return flow{}, err
	}
	l.note("tables", l.lineage(n).rows)
	f := flow{bound: boundTables, unique: l.primaryKey(n), placement: placement{stage: t.stage, partitions: layout.partitions}}
	f.stream = topology.MapChanges(t.rows, func(_ source.Key, before, after topology.Opt[row.Row]) row.Row {
		return operator.Change{Old: before.Value, New: after.Value}.Encode()
	})
	return f, nil
}

// layoutFor returns the layout in which the first table of one side of a join can stay in its partitions.
func (l *lowering) layoutFor(n *rel.Node, side int) tableLayout {
	input := n.Inputs[side]
	return tableLayout{
		key: pick(input.Columns, keyColumns(l.keyEquations(n, side))[side]), partitions: max(scansOf(input)[0].Source.Partitions, 1),
	}
}

func (l *lowering) keyedTable(n *rel.Node, layout tableLayout) (t keyedTable, err error) {
	if l.counts["keyed"]++; l.counts["keyed"] > 4*maxStores { // a shared node is built for each use
		return t, syntax.Codef("54001", n.Pos, "the query joins too many tables; split it into several queries")
	}
	var in [2]keyedTable
	for i, input := range n.Inputs {
		if in[i], err = l.keyedTable(input, layout); err != nil {
			return t, err
		}
	}
	t = in[0]
	switch l.at(n); op := n.Op.(type) {
	case *rel.Scan:
		table := l.inputs[op.Source.Topic]
		t, err = l.storedTable(table, layout, n.Pos)
		if slots := table.slots(op.Fields); err == nil && !slices.Equal(slots, sequence(0, len(table.fields))) {
			t.rows = topology.MapTableValues(t.rows, func(r row.Row) row.Row { return source.Pick(r, slots) })
		}
	case *rel.Join:
		t.stage.merge(in[1].stage)
		t.rows = joinTables(n, op.Kind, in)
	default:
		var m operator.Map
		m, err = l.rowMap(n)
		t.rows = topology.TryMapTableValues(t.rows, func(_ context.Context, _ source.Key, r row.Row) (row.Row, error) { return m(r) })
		if _, filters := op.(*rel.Filter); filters {
			t.rows = t.rows.Filter(func(_ source.Key, r row.Row) bool { return r != nil })
		}
	}
	return t, err
}

// rowMap compiles a Project or a Filter.
func (l *lowering) rowMap(n *rel.Node) (operator.Map, error) {
	exprs, err := l.compiler.Exprs(rel.Expressions(n))
	if _, filters := n.Op.(*rel.Filter); filters && err == nil {
		return operator.Filter(exprs[0], l.metered()), nil
	}
	return operator.Project(exprs, l.metered()), err
}

func joinTables(n *rel.Node, kind rel.JoinKind, in [2]keyedTable) topology.Table[source.Key, row.Row] {
	j := &operator.Join{Widths: [2]int{len(n.Inputs[0].Columns), len(n.Inputs[1].Columns)}}
	switch left, right := in[0].rows, in[1].rows; kind {
	case rel.Left:
		return topology.LeftJoinTables(left, right, func(l, r row.Row, _ bool) row.Row { return j.Pair(l, r) })
	case rel.Right:
		return topology.LeftJoinTables(right, left, func(r, l row.Row, _ bool) row.Row { return j.Pair(l, r) })
	case rel.Full:
		return topology.OuterJoinTables(left, right, func(l, r topology.Opt[row.Row]) row.Row { return j.Pair(l.Value, r.Value) })
	default:
		return topology.JoinTables(left, right, j.Pair)
	}
}

// storedTable stores a source table by its partitionKey. The joins of one of ksqlDB's statements share that store, even
// if a stage then feeds itself.
func (l *lowering) storedTable(in *input, layout tableLayout, at syntax.Pos) (keyedTable, error) {
	key := operator.NewKey(layout.key, sequence(0, len(layout.key)))
	shared := fmt.Sprint(in.Topic, key.Types, layout.partitions, layout.historyMs)
	if t, ok := l.tables[shared]; ok {
		return t, nil
	}
	f, err := l.open(in, at)
	if err != nil {
		return keyedTable{}, err
	}
	name, serde := l.name("table"), source.Packed(len(f.columns))
	l.note(name, f.columns, key.Types, layout.historyMs)
	plain := in.KeyFormat == source.KafkaFormat && len(key.Types) == 1 && in.KeyTypes().Plain() == key.Types[0].Kind
	rekey := in.widenKeys(key, plain)
	f = l.lookedUp(in, f, layout.historyMs > 0, processor{rekeys: true, upserts: true}, rekey)
	placed := in.Partitions == layout.partitions && (in.Partitions == 1 || plain && in.Hashed) && f.stage.plain()
	if !placed || layout.reader != nil && (f.stage.root() == layout.reader.root() || f.stage.feeds(layout.reader)) {
		f = l.exchange(f, nil, name, layout.partitions)
	}
	store, holds, bound := topology.KV(name, source.Keys, serde, l.storeOptions()...), "the rows of ", boundTables
	if layout.historyMs > 0 {
		store = topology.VersionedKV(name, source.Keys, serde, span(layout.historyMs), l.storeOptions()...)
		holds, bound = "the versions of ", bound+", and "+boundByTime(layout.historyMs)
	}
	l.report(name, holds+syntax.QuoteName(in.Name), bound)
	t := keyedTable{f.stream.WithSerdes(source.Keys, serde).ToTable(store), f.stage}
	if l.ksql && layout.historyMs == 0 {
		l.tables[shared] = t
	}
	return t, nil
}

// widenKeys returns the operator that gives a table's records the partitionKey of their key, unless they have it. It skips NULL keys.
func (in *input) widenKeys(key operator.Key, plain bool) operator.Func {
	var widen []expr.Compiled
	for i, field := range pick(in.Fields(), in.keyFields()) {
		c, _ := expr.Widen(expr.Column(i, field.Type), key.Types[i]) // see widens
		widen = append(widen, c)
	}
	return func(t *operator.Task, c operator.Change) {
		if !t.NullKey && !plain {
			values, err := in.keyValues(t.Key)
			if t.Rejected = err; err != nil {
				return
			}
			for i := range widen {
				values[i] = widen[i].Eval(values)
			}
			t.Key, t.NullKey = partitionKey(&key, values).Text, key.HasNull(values)
		}
		if t.NullKey {
			t.Skip(operator.WhyNullKey)
			return
		}
		t.Forward(c)
	}
}

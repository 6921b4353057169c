package batch

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/grouptable"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/sortkey"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// groups has for each group the state of the simple calls side by side, and then the values of GROUP BY.
type groups struct {
	grouptable.Table
	others [][]accumulator // by group, if there are other calls
}

// grouping is a hash aggregate.
type grouping struct {
	aggregator
	op             *rel.Aggregate
	x              *expressions
	calls          []*expr.Aggregate
	simple, others []*expr.Aggregate // the same, by isSimple
	width          int               // of the state of the simple calls
	key            *keyEncoder
	out            row.Row
}

// isSimple reports whether a call takes rows with Add, which allocates for several arguments.
func isSimple(call *expr.Aggregate) bool { return !holdsValues(call) && len(call.Args) == 1 }

func (q *query) aggregate(n *rel.Node, op *rel.Aggregate, at place) operator {
	g := &grouping{op: op, x: q.expressions(at), key: q.groupKey(n.Inputs[0].Columns, op.GroupBy)}
	g.q, g.account = q, q.account("GROUP BY")
	for _, call := range op.Calls {
		a, err := g.x.Aggregate(call)
		q.fail(err)
		if g.calls = append(g.calls, &a); isSimple(&a) {
			g.simple, g.width = append(g.simple, &a), g.width+a.Width
		} else {
			g.others = append(g.others, &a)
		}
	}
	input := q.compile(n.Inputs[0], at)
	return func(emit sink) error {
		defer g.account.release()
		if len(op.Calls) == 0 && len(op.GroupBy) > 0 && !op.KSQL {
			return g.distinct(input, emit)
		}
		groups := &groups{Table: grouptable.Table{Width: g.width + len(op.GroupBy)}}
		if len(op.GroupBy) == 0 && !op.KSQL {
			if _, err := g.find(groups, grouptable.NewKey(nil), nil); err != nil {
				return err
			}
		}
		if err := g.addRows(groups, input); err != nil {
			return err
		}
		if !op.KSQL {
			return g.results(groups, nil, emit)
		}
		ordered, err := g.byRecordKey(n.Inputs[0], groups)
		if err != nil {
			return err
		}
		return g.results(groups, ordered, emit)
	}
}

// distinct emits each group at its first row.
func (g *grouping) distinct(input operator, emit sink) error {
	g.account.operator = "DISTINCT"
	seen := newHashTable[struct{}](g.account)
	return input(func(r row.Row) error {
		if _, isNew, err := seen.insert(g.key.of(r)); err != nil || !isNew {
			return err
		}
		return emit(g.groupValues(r))
	})
}

func (g *grouping) skips(r row.Row) bool {
	if !g.op.KSQL || !anyNull(r, g.op.GroupBy) {
		return false
	}
	if g.q.env.Skipped != nil {
		g.q.env.Skipped()
	}
	return true
}

func (g *grouping) groupValues(r row.Row) row.Row {
	g.out = g.out[:0]
	for _, column := range g.op.GroupBy {
		g.out = append(g.out, r[column])
	}
	return g.out
}

func (g *grouping) find(groups *groups, key grouptable.Key, r row.Row) (group int, err error) {
	if group, ok := groups.Find(key); ok {
		return group, nil
	}
	values := g.groupValues(r)
	if err := g.account.Grow(int64(groups.GroupBytes(key)-valueBytes*len(values)) + Size(values)); err != nil {
		return 0, err
	}
	group = groups.Insert(key)
	grouptable.Copy(groups.Values(group)[g.width:], values)
	if len(g.others) > 0 {
		groups.others = append(groups.others, make([]accumulator, len(g.others)))
	}
	for i := 0; i < len(g.others) && err == nil; i++ {
		groups.others[group][i], err = g.start(g.others[i])
	}
	return group, err
}

func (g *grouping) addRows(groups *groups, input operator) (err error) {
	queue := grouptable.Queue{ColdValues: len(g.op.GroupBy)}
	add := func(key grouptable.Key, r row.Row) {
		if err == nil {
			err = g.addRow(groups, key, r)
		}
	}
	if failed := input(func(r row.Row) error {
		if !g.skips(r) {
			queue.Add(&groups.Table, grouptable.NewKey(g.key.forEquality(r)), r, add)
		}
		return err
	}); failed != nil {
		return failed
	}
	queue.Drain(&groups.Table, add)
	return err
}

func (g *grouping) addRow(groups *groups, key grouptable.Key, r row.Row) error {
	group, err := g.find(groups, key, r)
	if err != nil {
		return err
	}
	r, state := g.x.metered(r), groups.Values(group)
	for i := 0; i < len(g.simple) && err == nil; i++ {
		call := g.simple[i]
		err, state = g.update(state[:call.Width], call.Add, r), state[call.Width:]
	}
	for i := 0; i < len(g.others) && err == nil; i++ {
		if in, ok := g.input(g.others[i], r); ok {
			err = g.add(g.others[i], &groups.others[group][i], in)
		}
	}
	return err
}

// results emits the groups in an order, or with nil in that of their first rows.
func (g *grouping) results(groups *groups, order []keyedRow, emit sink) error {
	for group := range groups.Len() {
		if order != nil {
			group = order[group].arrival
		}
		state, other := groups.Values(group), 0
		g.out = append(g.out[:0], state[g.width:]...)
		for _, call := range g.calls {
			var acc accumulator
			if isSimple(call) {
				acc.state, state = state[:call.Width], state[call.Width:]
			} else {
				acc, other = groups.others[group][other], other+1
			}
			v, err := g.result(call, &acc)
			if err != nil {
				return err
			}
			if err := g.q.check(); err != nil {
				return err
			}
			g.out = append(g.out, v)
		}
		if err := g.q.send(emit, g.out); err != nil {
			return err
		}
	}
	return nil
}

// byRecordKey orders groups as release 0.2.0 returned them: by the bytes of their key in a state store, then by their window.
func (g *grouping) byRecordKey(input *rel.Node, groups *groups) ([]keyedRow, error) {
	var types source.KeyTypes
	var keyValues []int
	window := &keyEncoder{q: g.q}
	for i, column := range g.op.GroupBy {
		if window.columns = append(window.columns, input.Columns[column]); isWindowBound(input, column) {
			window.keys = append(window.keys, rel.SortKey{Column: i})
		} else {
			types, keyValues = append(types, input.Columns[column].Type), append(keyValues, i)
		}
	}
	keys := make([]keyedRow, groups.Len())
	for i := range keys {
		values := groups.Values(i)[g.width:]
		key := row.FromText(types.Encode(source.Pick(values, keyValues)).Text)
		g.buffer = append(sortkey.Append(g.buffer[:0], row.Of(row.Bytes), key, sortkey.Order{}), window.of(values)...)
		keys[i] = keyedRow{key: string(g.buffer), arrival: i}
		if err := g.account.Grow(keys[i].overhead()); err != nil {
			return nil, err
		}
	}
	return keys, g.q.sortRows(keys)
}

func isWindowBound(n *rel.Node, column int) bool {
	switch op := n.Op.(type) {
	case *rel.Window:
		return column >= len(n.Inputs[0].Columns)
	case *rel.Filter:
		return isWindowBound(n.Inputs[0], column)
	case *rel.Project:
		ref, ok := op.Exprs[column].(*rel.Ref)
		return ok && isWindowBound(n.Inputs[0], ref.Column)
	}
	return false
}

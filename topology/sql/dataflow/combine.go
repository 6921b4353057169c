package dataflow

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// combines reports whether an aggregate gets an operator.Combiner before its repartition. Every condition is a part of the layout.
func (l *lowering) combines(n *rel.Node, op *rel.Aggregate) bool {
	if l.query.Layout == FirstLayout || !l.defers || op.KSQL || len(op.Calls) == 0 {
		return false
	}
	for i, call := range op.Calls {
		if !mergesExactly(call, n.Columns[len(op.GroupBy)+i].Type) {
			return false
		}
	}
	return l.hasOnePath(n.Inputs[0])
}

// mergesExactly reports whether a call has a small state, and the same result however its rows are split. The sums of PostgreSQL's
// dialect neither round nor overflow before their result is taken.
func mergesExactly(call *syntax.Call, result row.Type) bool {
	switch strings.ToUpper(call.Name.Text) {
	case "COUNT", "SUM", "AVG", "BOOL_AND", "BOOL_OR", "EVERY":
		return !call.Distinct
	case "MIN", "MAX", "ANY_VALUE":
		_, isColumn := call.Args[0].(*rel.Ref) // an expression can make a long text of a short row
		return !call.Distinct && (isColumn || !result.Nested() && !slices.Contains([]row.Kind{row.Varchar, row.Bytes, row.JSON}, result.Kind))
	}
	return false
}

// hasOnePath reports whether the rows of a node are inserts that come from records, not timers, and whether those records go nowhere
// else. Then a record succeeds or fails with the first processor that it reaches, which lets that call Combiner.Settle.
func (l *lowering) hasOnePath(n *rel.Node) bool {
	switch n.Op.(type) {
	case *rel.Scan, *rel.Project, *rel.Filter, *rel.Unnest, *rel.Union, *rel.Join:
		return l.flows[n].appendOnly && l.untimed[n] && l.readers(n) == 1 &&
			!slices.ContainsFunc(n.Inputs, func(input *rel.Node) bool { return !l.hasOnePath(input) })
	}
	return false
}

// readers counts the uses of a node, and for a Scan also the other uses of its topic.
func (l *lowering) readers(n *rel.Node) (count int) {
	topic := l.topicOf(n)
	rel.Walk(l.query.Plan.Root, func(reader *rel.Node) bool {
		for _, input := range reader.Inputs {
			if input == n || topic != "" && l.topicOf(input) == topic {
				count++
			}
		}
		return true
	})
	l.poll()
	return count
}

// topicOf returns the topic whose records a node gets directly, or "".
func (l *lowering) topicOf(n *rel.Node) string {
	switch op := n.Op.(type) {
	case *rel.Scan:
		return op.Source.Topic
	case *rel.Values:
		return l.plan.Sources[0].Topic
	}
	return ""
}

// combined is repartition through an operator.Combiner, for the aggregates that create returns.
func (l *lowering) combined(f flow, name string, create func() *operator.Aggregate) flow {
	l.note("combined", name)
	key, width, partitions := create().Key, len(f.columns), f.partitions
	send := func(t *operator.Task, r row.Row) {
		t.Key = partitionKey(&key, r).Text
		t.Emit(operator.Change{New: r})
	}
	f.stream = l.process(f, processor{rekeys: true, dropsHeaders: true}, func() operator.Operator {
		a := create()
		return &operator.Combiner{Key: key, Accumulator: a.Accumulator, Width: width, Metered: a.Metered, Send: send}
	})
	f.columns, f.unique = append(slices.Clip(f.columns), row.Column{Type: row.Of(row.Bytes)}), nil
	if len(key.Columns) == 0 {
		partitions = 1
	}
	return l.exchange(f, key.Columns, name, partitions)
}

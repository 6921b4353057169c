package dataflow

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// combines reports whether the calls of an aggregate allow an operator.Combiner. Every condition in this file is a part of the layout.
func (l *lowering) combines(n *rel.Node, op *rel.Aggregate) bool {
	if l.query.Layout == FirstLayout || !l.defers || op.KSQL || len(op.Calls) == 0 {
		return false
	}
	for i, call := range op.Calls {
		if !mergesExactly(call, n.Columns[len(op.GroupBy)+i].Type) {
			return false
		}
	}
	return true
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

// settles reports whether an operator.Combiner or an operator.LocalTop can read a node. Its rows must be inserts that come from records,
// not timers.
func (l *lowering) settles(n *rel.Node) bool {
	return l.hasOnePath(n) || l.query.Layout >= appendingLayout && l.followsScan(n)
}

// followsScan reports whether only stateless operators lie between a stream with several partitions and the rows of a node.
func (l *lowering) followsScan(n *rel.Node) bool {
	switch n.Op.(type) {
	case *rel.Scan:
		return l.followsRecords(n) && l.flows[n].partitions > 1
	case *rel.Project, *rel.Filter, *rel.Unnest, *rel.Window:
		return l.followsRecords(n) && l.followsScan(n.Inputs[0])
	}
	return false
}

// followsRecords reports whether a node turns inserts into inserts, and only while it processes a record.
func (l *lowering) followsRecords(n *rel.Node) bool {
	switch op := n.Op.(type) {
	case *rel.Window:
		return !op.Session && l.query.Layout >= appendingLayout
	case *rel.Project: // that over a Window may not be lowered; see overWindow
		return true
	case *rel.Scan, *rel.Filter, *rel.Unnest, *rel.Union, *rel.Join:
		return l.flows[n].appendOnly && l.untimed[n]
	}
	return false
}

// hasOnePath reports whether the records from which the rows of a node come go nowhere else.
func (l *lowering) hasOnePath(n *rel.Node) bool {
	return l.followsRecords(n) && l.readers(n) == 1 &&
		!slices.ContainsFunc(n.Inputs, func(input *rel.Node) bool { return !l.hasOnePath(input) })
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

// combined is repartition through an operator.Combiner, for the aggregates that create returns. panes may be nil.
func (l *lowering) combined(f flow, columns []int, name string, create func() *operator.Aggregate, panes *operator.Panes) flow {
	l.note("combined", name)
	l.plan.Combines = true
	key, width, partitions := operator.NewKey(f.columns, columns), len(f.columns), f.partitions
	send := func(t *operator.Task, r row.Row) {
		t.Key = partitionKey(&key, r).Text
		t.Emit(operator.Change{New: r})
	}
	var opts []topology.Option
	if panes != nil {
		opts = append(opts, topology.Named(name+panesSuffix))
	}
	f.stream = l.process(f, processor{rekeys: true, dropsHeaders: true}, func() operator.Operator {
		a := create()
		c := &operator.Combiner{Key: a.Key, Accumulator: a.Accumulator, Width: width, Metered: a.Metered, Send: send}
		if panes != nil {
			c.Panes = new(*panes)
		}
		return c
	}, opts...)
	f.columns, f.unique = append(slices.Clip(f.columns), row.Column{Type: row.Of(row.Bytes)}), nil
	if len(key.Columns) == 0 {
		partitions = 1
	}
	return l.exchange(f, key.Columns, name, partitions)
}

// panesSuffix ends the name of a node that combines the rows of windows.
const panesSuffix = "-panes"

// markCombinedWindows says that their rows are out of order. A reader would otherwise take the times of a single writer for its watermark.
func markCombinedWindows(g *plan.Graph) {
	for _, n := range g.Nodes {
		n.Timing.Defers = n.Timing.Defers || n.Kind == "process" && strings.HasSuffix(n.Name, panesSuffix)
	}
}

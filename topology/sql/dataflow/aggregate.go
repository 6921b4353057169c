package dataflow

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// aggregation is a compiled Aggregate node. Its calls and their input are in a canonical order, so that a statement which only
// reorders them, or filters by other columns, stores the same bytes.
type aggregation struct {
	inputs   []int          // the columns that it reads, starting with GROUP BY
	written  []*syntax.Call // of the calls, but for those of showLiveSpellings
	calls    []expr.Aggregate
	outputs  []int // for each column of the node, its index among the group's values and the results of calls
	tooLarge func()
}

// aggregation compiles the calls over rows that are narrowed to its inputs, and notes their layout.
func (l *lowering) aggregation(n *rel.Node, op *rel.Aggregate) (aggregation, error) {
	in, groups := l.lineage(n.Inputs[0]), len(op.GroupBy)
	a := aggregation{inputs: slices.Clone(op.GroupBy), outputs: sequence(0, len(n.Columns)), tooLarge: func() {
		if l.env.Failed != nil {
			l.env.Failed(n.Pos, "an aggregate needs more than 32 MiB of its group's values")
		}
	}}
	texts, order := make([]string, len(op.Calls)), sequence(0, len(op.Calls))
	for i, call := range op.Calls {
		texts[i] = canonicalText(call, in.columns)
	}
	slices.SortStableFunc(order, func(i, j int) int { return strings.Compare(texts[i], texts[j]) })
	for _, i := range order {
		syntax.Walk(op.Calls[i], func(e syntax.Expr) bool {
			if ref, ok := e.(*rel.Ref); ok && !slices.Contains(a.inputs, ref.Column) {
				a.inputs = append(a.inputs, ref.Column)
			}
			return true
		})
	}
	for at, i := range order {
		a.written, a.outputs[groups+i] = append(a.written, op.Calls[i]), groups+at
	}
	l.note("aggregate", in.rows, groups, pick(in.columns, a.inputs), pick(texts, order))
	var err error
	a.calls, err = a.compile(l.compiler)
	return a, err
}

func (a aggregation) compile(compiler rel.Compiler) (calls []expr.Aggregate, err error) {
	compiler.Scope.Resolve = func(e syntax.Expr) (expr.Compiled, bool, error) {
		if ref, ok := e.(*rel.Ref); ok {
			return expr.Column(slices.Index(a.inputs, ref.Column), ref.Type), true, nil
		}
		return expr.Compiled{}, false, nil
	}
	calls = make([]expr.Aggregate, len(a.written))
	for i := 0; i < len(calls) && err == nil; i++ {
		calls[i], err = compiler.Aggregate(a.written[i])
	}
	return calls, err
}

func (l *lowering) aggregate(n *rel.Node, op *rel.Aggregate, f flow) (flow, error) {
	retracts := !f.appendOnly
	if err := l.refuseVolatile(n); err != nil && retracts && !l.ksql {
		return f, err
	}
	a, err := l.aggregation(n, op)
	if err == nil && retracts {
		err = l.showLiveSpellings(&a, n, len(op.GroupBy))
	}
	if err != nil {
		return f, err
	}
	name, groups, metered := l.name("aggregate"), sequence(0, len(op.GroupBy)), l.metered()
	f = l.narrow(f, a.inputs)
	key, always := operator.NewKey(f.columns, groups), len(groups) == 0 && !op.KSQL
	combined := !f.by.within(groups) && l.combines(n, op) && l.settles(n.Inputs[0])
	create := func() *operator.Aggregate {
		return &operator.Aggregate{
			Key: key, Accumulator: operator.NewAccumulator(a.calls, retracts, a.tooLarge), Always: always, Metered: metered, Outputs: a.outputs,
			Upserts: l.upserted == n, Canonical: op.KSQL, Combined: combined,
		}
	}
	if combined {
		f = l.combined(f, groups, name, create, nil)
	} else {
		f = l.groupInput(f, groups, op.KSQL, name)
	}
	s := l.aggregateStore(name, f.bound, len(groups) == 0, create().Accumulator.KeepsValues())
	if f.appendOnly = f.appendOnly && (len(a.calls) == 0 && !l.ksql || l.upserted == n); l.defers && !f.appendOnly {
		f = l.batched(f, s, key, func() operator.Grouped { return create() })
	} else {
		f.stream = l.stateful(f, name, s, func() operator.Operator { return create() })
	}
	f = f.through(n.Columns, groups)
	if f.unique = setsOf(groups); len(groups) == 0 {
		f.bound = boundConstant
	}
	l.keepGroups(n, s, create(), a)
	return f, nil
}

func (l *lowering) aggregateStore(name, inputBound string, oneGroup, keepsValues bool) store {
	switch {
	case keepsValues:
		return l.store(name, "the distinct arguments of each group", inputBound)
	case oneGroup:
		return l.store(name, "one row", boundConstant)
	}
	return l.store(name, "a row for each group", inputBound)
}

// groupInput is grouped for the input of an aggregate. With ksql it skips the rows that have a NULL in the columns.
func (l *lowering) groupInput(f flow, columns []int, ksql bool, name string) flow {
	switch key, skipped := operator.NewKey(f.columns, columns), f; {
	case ksql && f.appendOnly: // a branch costs the other rows less than an operator
		skipped.stream, f.stream = f.stream.Branch(func(_ source.Key, r row.Row) bool { return key.HasNull(r) })
		l.stateless(skipped, skipNullKeys(key))
	case ksql:
		f.stream = l.stateless(f, skipNullKeys(key))
	}
	return l.grouped(f, columns, name)
}

// skipNullKeys drops and counts the rows with a NULL in the key.
func skipNullKeys(key operator.Key) operator.Func {
	return func(t *operator.Task, c operator.Change) {
		if c.Old != nil && key.HasNull(c.Old) {
			c.Old = nil
		}
		if c.New != nil && key.HasNull(c.New) {
			t.Skip(operator.WhyNullKey)
			c.New = nil
		}
		t.Emit(c)
	}
}

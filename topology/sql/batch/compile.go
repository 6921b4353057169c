package batch

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxOperators bounds a plan whose shared nodes are expanded for each use.
const maxOperators = 100_000

// place is what a node inherits from the nodes above it.
type place struct {
	outer    row.Row            // the current values of Outer expressions
	working  map[int]*[]row.Row // the current rows of each enclosing Recursive
	repeated bool               // the node may run many times
}

// compile returns the operator of a node. After an error, which it records in q, no operator may run.
func (q *query) compile(n *rel.Node, at place) operator {
	if q.operators++; q.operators > maxOperators {
		q.fail(syntax.Codef("54001", n.Pos, "the query has more than %d operators; use fewer views and WITH queries", maxOperators))
	}
	switch {
	case q.check() != nil:
		return nil
	case at.repeated && !q.varies(n):
		return q.cached(q.compile(n, place{}))
	}
	return q.operator(n, at)
}

func (q *query) operator(n *rel.Node, at place) operator {
	switch op := n.Op.(type) {
	case *rel.Scan:
		return q.scan(Request{Source: op.Source, Fields: op.Fields})
	case *rel.Values:
		return q.values(op, at)
	case *rel.Project:
		return q.project(op.Exprs, q.compile(n.Inputs[0], at), at)
	case *rel.Filter:
		return q.filter(n, op, at)
	case *rel.Unnest:
		return q.unnest(n, op, at)
	case *rel.Union:
		return q.union(n, at)
	case *rel.Recursive:
		return q.recursive(n, op, at)
	case *rel.WorkingTable:
		if rows := at.working[op.ID]; rows != nil {
			return func(emit sink) error { return q.sendAll(emit, *rows) }
		}
	case *rel.Window:
		return q.window(n, op, at)
	case *rel.Aggregate:
		return q.aggregate(n, op, at)
	case *rel.Join:
		return q.join(n, op, at)
	case *rel.Rank:
		return q.rank(n, op, at)
	case *rel.Over:
		return q.over(n, op, at)
	case *rel.Sort:
		return q.sort(n, op, at, new(int64(unlimited)))
	case *rel.Limit:
		return q.limit(n, op, at)
	}
	q.fail(syntax.Codef("XX000", n.Pos, "%T cannot be evaluated here", n.Op))
	return nil
}

// expressions compiles the expressions of one operator, which share the budget of a row.
type expressions struct {
	rel.Compiler
	meter
	q  *query
	at place
}

func (q *query) expressions(at place) *expressions {
	x := &expressions{q: q, at: at}
	x.Compiler = x.compilerFor(q.scope.Dialect)
	return x
}

// plainCompiler supports no subqueries, and reports no failures.
func (q *query) plainCompiler() rel.Compiler {
	c := rel.Compiler{Scope: q.scope, Parameters: q.parameters, Values: q.env.Parameters}
	c.Scope.Failed = nil
	return c
}

func (x *expressions) compilerFor(dialect syntax.Dialect) rel.Compiler {
	c := x.q.plainCompiler()
	c.Scope.Dialect, c.Scope.Failed, c.Scope.Builds = dialect, x.q.scope.Failed, func() { x.builds = true }
	c.Scope.Resolve = func(e syntax.Expr) (compiled expr.Compiled, ok bool, err error) {
		switch e := e.(type) {
		case *rel.Outer:
			return expr.Compiled{Type: e.Type, Eval: func(row.Row) row.Value { return x.at.outer[e.Arg] }}, true, nil
		case *rel.Subplan:
			return x.subquery(e), true, nil
		case *syntax.Quantified:
			return x.membership(e, dialect)
		case *syntax.Call:
			if e.Dialect != "" && e.Dialect != dialect { // so that membership learns the dialect
				compiled, err = x.compilerFor(e.Dialect).Expr(e)
				return compiled, true, err
			}
		}
		return compiled, false, nil
	}
	return c
}

// one compiles an expression. The result for nil has no Eval.
func (x *expressions) one(e syntax.Expr) expr.Compiled {
	if e == nil {
		return expr.Compiled{}
	}
	c, err := x.Expr(e)
	x.q.fail(err)
	return c
}

func (x *expressions) all(list []syntax.Expr) []expr.Compiled {
	compiled, err := x.Exprs(list)
	x.q.fail(err)
	return compiled
}

func evaluate(dst row.Row, list []expr.Compiled, in row.Row) {
	for i := range list {
		dst[i] = list[i].Eval(in)
	}
}

// meter is expr.Metered without an allocation for each row.
type meter struct {
	builds bool // false: no expression uses the budget
	buffer row.Row
}

var unusedBudget = expr.Metered(nil)

// metered returns r with a new budget. The result is valid until the next call.
func (m *meter) metered(r row.Row) row.Row {
	if !m.builds {
		return r
	}
	m.buffer = append(append(m.buffer[:0], r...), unusedBudget...)
	return m.buffer
}

// contains reports whether e has an expression of the type E. It does not enter the plans of subqueries.
func contains[E syntax.Expr](e syntax.Expr) (found bool) {
	syntax.Walk(e, func(e syntax.Expr) bool {
		_, is := e.(E)
		found = found || is
		return !found
	})
	return found
}

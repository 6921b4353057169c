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

// mirrored has the comparisons that follow the clock, each with the one for swapped operands.
var mirrored = map[string]string{"<": ">", "<=": ">=", ">": "<", ">=": "<=", "=": "="}

// clockFilter lowers a condition such as t > now() - INTERVAL '1 hour'. ksqlDB's statements test a row only when it arrives.
func (l *lowering) clockFilter(n *rel.Node, op *rel.Filter, f flow) (_ flow, ok bool, err error) {
	if l.ksql || !l.compiler.Scope.ReadsClock(op.Condition) {
		return f, false, nil
	}
	var limits []*syntax.Binary
	var others []syntax.Expr
	for _, e := range rel.Conjuncts(op.Condition) {
		for _, part := range inequalities(e) {
			if limit := l.clockLimit(part); limit != nil {
				limits = append(limits, limit)
			} else {
				others = append(others, part)
			}
		}
	}
	if limits == nil {
		return f, false, nil
	}
	if others != nil {
		rest, filter := *n, &rel.Filter{Condition: rel.And(others...)}
		rest.Op = filter
		f, err = l.filter(&rest, filter, f)
	}
	for i := 0; i < len(limits) && err == nil; i++ {
		f, err = l.followClock(n, limits[i], f)
	}
	l.times[n] = eventTime{}
	return f, true, err
}

// FreezesClock reports whether a view reads the clock anywhere but in the conditions that follow it. A row keeps such a value.
func FreezesClock(q *Query, env source.Env) (found bool) {
	scope := expr.Scope{Dialect: q.Plan.Dialect, Functions: env.Functions}
	rel.Walk(q.Plan.Root, func(n *rel.Node) bool {
		_, follows := n.Op.(*rel.Filter) // or else Compile refuses it
		found = found || !follows && slices.ContainsFunc(rel.Expressions(n), scope.ReadsClock)
		return !found
	})
	return found
}

// inequalities returns BETWEEN as two comparisons, and any other condition as it is.
func inequalities(e syntax.Expr) []syntax.Expr {
	if b, ok := e.(*syntax.Between); ok {
		return []syntax.Expr{&syntax.Binary{Pos: b.Pos, Op: ">=", X: b.X, Y: b.Low}, &syntax.Binary{Pos: b.Pos, Op: "<=", X: b.X, Y: b.High}}
	}
	return []syntax.Expr{e}
}

// clockLimit returns e as a comparison of a deterministic X with a Y that grows with the clock, or nil.
func (l *lowering) clockLimit(e syntax.Expr) *syntax.Binary {
	b, ok := e.(*syntax.Binary)
	if !ok || mirrored[b.Op] == "" {
		return nil
	}
	if l.compiler.Scope.ReadsClock(b.X) {
		b = &syntax.Binary{Pos: b.Pos, Op: mirrored[b.Op], X: b.Y, Y: b.X}
	}
	if l.compiler.Scope.Volatile(b.X) || !l.growsWithClock(b.Y) {
		return nil
	}
	return b
}

// growsWithClock reports whether e reads no column and never decreases: it is the clock, shifted, scaled, truncated or converted.
func (l *lowering) growsWithClock(e syntax.Expr) bool {
	switch e := e.(type) {
	case *syntax.Cast:
		return e.Type.Kind != row.Time && e.Type.Kind != row.Varchar && e.Type.Kind != row.Boolean && l.growsWithClock(e.X)
	case *syntax.Binary:
		x, y := e.X, e.Y
		if (e.Op == "+" || e.Op == "*") && l.compiler.Scope.ReadsClock(y) {
			x, y = y, x
		}
		_, literal := y.(*syntax.Literal)
		scales := (e.Op == "*" || e.Op == "/") && literal && !strings.Contains(syntax.Text(y, nil), "-")
		return (e.Op == "+" || e.Op == "-" || scales) && l.constant(y) && l.growsWithClock(x)
	case *syntax.Call:
		return l.callGrowsWithClock(e)
	}
	return false
}

func (l *lowering) callGrowsWithClock(call *syntax.Call) bool {
	varying := slices.DeleteFunc(slices.Clone(call.Args), l.constant)
	if len(varying) == 0 {
		t, _ := l.compiler.Type(call)
		return l.compiler.Scope.ReadsClock(call) && slices.Contains([]row.Kind{row.Timestamp, row.Date, row.BigInt, row.Int}, t.Kind)
	}
	switch strings.ToUpper(call.Name.Text) {
	case "EXTRACT", "DATE_PART":
		field, ok := call.Args[0].(*syntax.Literal)
		if !ok || !slices.Contains([]string{"epoch", "year"}, strings.ToLower(field.Value.Text)) {
			return false
		}
	case "DATE_BIN":
		if varying[0] != call.Args[1] {
			return false
		}
	case "DATE_TRUNC", "TIMEZONE", "DATE", "FLOOR", "CEIL", "TO_TIMESTAMP", "FROM_UNIXTIME", "UNIX_TIMESTAMP":
	default:
		return false
	}
	return len(varying) == 1 && l.growsWithClock(varying[0])
}

func (l *lowering) constant(e syntax.Expr) bool {
	return !l.compiler.Scope.Volatile(e) && rel.ColumnsRead(&rel.Node{Op: &rel.Filter{Condition: e}}) == nil
}

func (l *lowering) followClock(n *rel.Node, limit *syntax.Binary, f flow) (flow, error) {
	if limit.Op == "=" {
		f, err := l.followClock(n, &syntax.Binary{Pos: limit.Pos, Op: ">=", X: limit.X, Y: limit.Y}, f)
		if err != nil {
			return f, err
		}
		return l.followClock(n, &syntax.Binary{Pos: limit.Pos, Op: "<=", X: limit.X, Y: limit.Y}, f)
	}
	compiled, err := l.compiler.Exprs([]syntax.Expr{limit.X, limit})
	if err != nil {
		return f, err
	}
	const bound = "the condition on the clock"
	name, holds := l.name("clock"), "the rows that are not due yet"
	l.note(name, l.lineage(n))
	template := operator.ClockFilter{Order: operator.Order{{Compiled: compiled[0]}}, Width: len(f.columns), Expires: limit.Op[0] == '>'}
	if template.Expires {
		holds, f.bound, f.appendOnly = "the rows that have not expired", bound, false
	}
	f.stream = l.stateful(f, name, l.store(name, holds, bound), func() operator.Operator {
		var clockMs int64
		filter, compiler := template, l.compiler
		compiler.Scope.Now, compiler.Scope.Builds = func() int64 { return clockMs }, nil
		compiler.Scope.Memory = compiler.Scope.Memory.Scratch()
		test, _ := compiler.Expr(limit) // it has compiled above; each task has its own clock
		filter.Test = func(r row.Row, nowMs int64) row.Value {
			clockMs = nowMs
			return test.Eval(r)
		}
		return &filter
	})
	return f, nil
}

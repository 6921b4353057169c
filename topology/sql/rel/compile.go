package rel

import (
	"cmp"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Compiler turns the expressions of a plan into closures over the rows of a node's input. Its errors are those of expr.Bind.
type Compiler struct {
	// Scope has the plan's dialect, the functions and the hooks of package expr. Its Resolve, if set, is asked first.
	Scope expr.Scope
	// Parameters are the plan's parameter types, and Values their values, which become constants.
	Parameters []row.Type
	Values     row.Row
	// Outer and Subplan compile those expressions. If a hook is nil, its expression is an error.
	Outer   func(*Outer) (expr.Compiled, error)
	Subplan func(*Subplan) (expr.Compiled, error)

	typesOnly bool
}

// Expr compiles a scalar expression.
func (c Compiler) Expr(e syntax.Expr) (expr.Compiled, error) { return expr.Bind(e, c.ExprScope()) }

// Exprs compiles a list of scalar expressions.
func (c Compiler) Exprs(list []syntax.Expr) (all []expr.Compiled, err error) {
	all, scope := make([]expr.Compiled, len(list)), c.ExprScope()
	for i, e := range list {
		if all[i], err = expr.Bind(e, scope); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// Type returns the type of a scalar expression. It needs neither Values nor the hooks.
func (c Compiler) Type(e syntax.Expr) (row.Type, error) {
	c.typesOnly, c.Scope.Failed, c.Scope.Builds, c.Scope.Memory = true, nil, nil, c.Scope.Memory.Scratch()
	compiled, err := c.Expr(e)
	return compiled.Type, err
}

// Aggregate compiles a call of an Aggregate or an Over node. It ignores the call's Over.
func (c Compiler) Aggregate(call *syntax.Call) (expr.Aggregate, error) {
	c.Scope.Dialect = cmp.Or(call.Dialect, c.Scope.Dialect)
	plain := *call
	plain.Over = nil
	if parts := c.originOf(call); parts != nil {
		origin, err := c.Exprs(parts)
		if err != nil {
			return expr.Aggregate{}, err
		}
		plain.Args = call.Args[:len(call.Args)-1]
		c.Scope.Origin = func() expr.Origin { return expr.Origin{Partition: origin[0], Offset: origin[1], Time: origin[2]} }
	}
	return expr.BindAggregate(&plain, c.ExprScope())
}

// Set compiles a call of an Unnest node.
func (c Compiler) Set(call *syntax.Call) (expr.Set, error) {
	c.Scope.Dialect = cmp.Or(call.Dialect, c.Scope.Dialect)
	return expr.BindSet(call, c.ExprScope())
}

var originFields = []syntax.Name{{Text: "$partition", Quoted: true}, {Text: "$offset", Quoted: true}, {Text: "$time", Quoted: true}}

// Origin returns the extra last argument that tells LATEST_BY_OFFSET and EARLIEST_BY_OFFSET where a row's record was.
func Origin(partition, offset, time syntax.Expr) syntax.Expr {
	parts := []syntax.Expr{partition, offset, time}
	return &syntax.Construct{Pos: partition.Position(), Kind: row.Struct, Names: originFields, Parts: parts}
}

// originOf returns the parts of a call's Origin, or nil if it has none.
func (c Compiler) originOf(call *syntax.Call) (parts []syntax.Expr) {
	if len(call.Args) < 2 {
		return nil
	}
	last := call.Args[len(call.Args)-1]
	if t, err := c.Type(last); err != nil || len(t.Fields) != len(originFields) || t.Fields[0].Name != originFields[0].Text {
		return nil
	}
	if written, ok := last.(*syntax.Construct); ok {
		return written.Parts
	}
	for _, name := range originFields {
		parts = append(parts, &syntax.Field{Pos: last.Position(), X: last, Name: name})
	}
	return parts
}

// ExprScope returns Scope with a Resolve that knows the expressions of plans.
func (c Compiler) ExprScope() expr.Scope {
	s := c.Scope
	s.Resolve = c.resolve
	return s
}

func (c *Compiler) resolve(e syntax.Expr) (compiled expr.Compiled, ok bool, err error) {
	if c.Scope.Resolve != nil {
		if compiled, ok, err = c.Scope.Resolve(e); ok || err != nil {
			return compiled, ok, err
		}
	}
	switch e := e.(type) {
	case *Ref:
		compiled = expr.Column(e.Column, e.Type)
	case *Outer:
		compiled, err = hooked(c, c.Outer, e, e.Type, "a column of an enclosing query")
	case *Subplan:
		compiled, err = hooked(c, c.Subplan, e, e.Type, "a subquery")
	case *syntax.Parameter:
		compiled, err = c.parameter(e)
	case *syntax.Call:
		if e.Dialect == "" || e.Dialect == c.Scope.Dialect {
			return compiled, false, nil
		}
		inner := *c
		inner.Scope.Dialect = e.Dialect
		compiled, err = inner.Expr(e)
	default:
		return compiled, false, nil
	}
	return compiled, err == nil, err
}

func hooked[E syntax.Expr](c *Compiler, hook func(E) (expr.Compiled, error), e E, t row.Type, what string) (expr.Compiled, error) {
	switch {
	case c.typesOnly:
		return expr.Column(0, t), nil
	case hook == nil:
		return expr.Compiled{}, syntax.Errorf(e.Position(), "%s is not supported here; try a join", what)
	}
	return hook(e)
}

func (c *Compiler) parameter(p *syntax.Parameter) (expr.Compiled, error) {
	switch i := p.Number - 1; {
	case i < 0 || i >= len(c.Parameters) || i >= len(c.Values) && !c.typesOnly:
		return expr.Compiled{}, syntax.Errorf(p.Pos, "there is no value for $%d", p.Number)
	case c.typesOnly:
		return expr.Column(0, c.Parameters[i]), nil
	default:
		v := cmp.Or(c.Scope.Times, expr.Millis).Fit(c.Parameters[i], c.Values[i])
		return expr.Compiled{Type: c.Parameters[i], Constant: true, Eval: func(row.Row) row.Value { return v }}, nil
	}
}

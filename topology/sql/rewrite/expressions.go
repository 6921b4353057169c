package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const distinctFrom = "IS DISTINCT FROM"

var (
	// mirrored has the comparison that holds with its operands swapped, and opposite the one that is its negation.
	mirrored = map[string]string{"=": "=", "<>": "<>", "<": ">", "<=": ">=", ">": "<", ">=": "<="}
	opposite = map[string]string{"=": "<>", "<>": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}
)

// some reports whether e has a part of the type T that satisfies wanted.
func some[T syntax.Expr](e syntax.Expr, wanted func(T) bool) (found bool) {
	syntax.Walk(e, func(e syntax.Expr) bool {
		part, ok := e.(T)
		found = found || ok && wanted(part)
		return !found
	})
	return found
}

func has[T syntax.Expr](e syntax.Expr) bool { return some(e, func(T) bool { return true }) }

// replace substitutes the outermost parts of the type T.
func replace[T syntax.Expr](e syntax.Expr, with func(T) syntax.Expr) syntax.Expr {
	return syntax.Rewrite(e, func(e syntax.Expr) syntax.Expr {
		if part, ok := e.(T); ok {
			return with(part)
		}
		return nil
	})
}

func size(e syntax.Expr) (nodes int) {
	syntax.Walk(e, func(syntax.Expr) bool {
		nodes++
		return true
	})
	return nodes
}

// readsOnly reports whether all columns of e are in [from, to).
func readsOnly(e syntax.Expr, from, to int) bool {
	return !some(e, func(c *rel.Ref) bool { return c.Column < from || c.Column >= to })
}

func shifted(e syntax.Expr, by int) syntax.Expr {
	return rel.MapRefs(e, func(column int) int { return column + by })
}

// split separates the expressions that satisfy wanted from the others.
func split(all []syntax.Expr, wanted func(syntax.Expr) bool) (yes, no []syntax.Expr) {
	for _, e := range all {
		if wanted(e) {
			yes = append(yes, e)
		} else {
			no = append(no, e)
		}
	}
	return yes, no
}

func binary(x syntax.Expr, op string, y syntax.Expr) syntax.Expr {
	return &syntax.Binary{Pos: x.Position(), Op: op, X: x, Y: y}
}

func not(x syntax.Expr) syntax.Expr { return &syntax.Unary{Pos: x.Position(), Op: "NOT", X: x} }

func isNull(x syntax.Expr) syntax.Expr { return &syntax.IsNull{Pos: x.Position(), X: x} }

func boolean(at syntax.Pos, b bool) syntax.Expr {
	return &syntax.Literal{Pos: at, Type: row.Of(row.Boolean), Value: row.FromBool(b)}
}

func call(at syntax.Pos, name string, args ...syntax.Expr) *syntax.Call {
	return &syntax.Call{Pos: at, Name: syntax.Name{Text: name, Pos: at}, Args: args}
}

// withoutNot removes the NOTs around e, and reports whether their number was odd.
func withoutNot(e syntax.Expr) (_ syntax.Expr, negated bool) {
	for {
		u, ok := e.(*syntax.Unary)
		if !ok || u.Op != "NOT" {
			return e, negated
		}
		e, negated = u.X, !negated
	}
}

// comparisons returns those whose conjunction e is, or nil if e is neither a comparison nor BETWEEN.
func comparisons(e syntax.Expr) []syntax.Binary {
	switch e := e.(type) {
	case *syntax.Binary:
		if mirrored[e.Op] != "" {
			return []syntax.Binary{*e}
		}
	case *syntax.Between:
		return []syntax.Binary{{Op: ">=", X: e.X, Y: e.Low}, {Op: "<=", X: e.X, Y: e.High}}
	}
	return nil
}

// typeOf returns the type of e, or row.Unknown if e does not compile on its own.
func (r *rewriter) typeOf(e syntax.Expr) row.Type {
	t, err := r.compiler.Type(e)
	if err != nil {
		return row.Type{}
	}
	return t
}

// constant evaluates e if it has the same value in every run.
func (r *rewriter) constant(e syntax.Expr) (t row.Type, v row.Value, ok bool) {
	if has[syntax.Extension](e) || r.compiler.Scope.Volatile(e) {
		return t, v, false
	}
	c, err := r.compiler.Expr(e)
	if err != nil || !c.Constant {
		return t, v, false
	}
	return c.Type, c.Eval(nil), true
}

func isInteger(t row.Type) bool { return t.Kind == row.Int || t.Kind == row.BigInt }

// volatile reports whether e may give two results for one row at one time.
func (r *rewriter) volatile(e syntax.Expr) bool {
	r.poll()
	return some(e, func(e syntax.Expr) bool {
		switch e := e.(type) {
		case *rel.Subplan:
			return r.traitsOf(e.Root).volatile
		case *syntax.Call:
			alone := &syntax.Call{Name: e.Name, Args: slices.Repeat([]syntax.Expr{&syntax.Literal{}}, len(e.Args))}
			return r.compiler.Scope.Volatile(alone) && !r.compiler.Scope.ReadsClock(alone)
		}
		return false
	})
}

// stable reports whether e has one value for a row during the whole query. The batch evaluator reads the clock once.
func (r *rewriter) stable(e syntax.Expr) bool {
	return !r.volatile(e) && (!r.dataflow || !r.compiler.Scope.ReadsClock(e) && !has[*rel.Subplan](e))
}

// traits describes a node together with all below it.
type traits struct {
	volatile   bool
	correlated bool // it reads values of its enclosing query
}

func (r *rewriter) traitsOf(n *rel.Node) traits {
	t, known := r.traits[n]
	if known {
		return t
	}
	t = traits{slices.ContainsFunc(rel.Expressions(n), r.volatile), readsOuter(n)}
	j, _ := n.Op.(*rel.Join)
	for i, input := range n.Inputs {
		below := r.traitsOf(input)
		t.volatile = t.volatile || below.volatile
		t.correlated = t.correlated || below.correlated && (i == 0 || j == nil || j.Lateral == nil)
	}
	r.traits[n] = t
	return t
}

func readsOuter(n *rel.Node) bool { return slices.ContainsFunc(rel.Expressions(n), has[*rel.Outer]) }

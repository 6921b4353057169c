package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// These functions inspect and build expressions. They walk the arguments of a subquery, but not its plan; traitsOf
// describes that.
//
// Before a rule moves or copies an expression, it asks what the value depends on apart from the row:
//
//	                    volatile    stable in a batch    stable in a dataflow
//	a + 1               no          yes                  yes
//	at > now()          no          yes                  no: time passes
//	a IN (SELECT …)     no          yes                  no: the subquery's rows change
//	random() < 0.5      yes         no                   no
//
// For example, only the first of these two conditions may move. The second would keep or drop all pairs of a row of s
// together:
//
//	Filter s.a > 0 AND random() < 0.5        Filter random() < 0.5
//	  Join inner                               Join inner
//	    Scan s                           →       Filter s.a > 0
//	    Scan u                                     Scan s
//	                                             Scan u
//
// A subquery is volatile if any expression in its plan is.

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

// has reports whether e has a part of the type T. With syntax.Extension, that is any column, outer value or subquery.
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

// readsOnly reports whether all columns of e are in [from, to). That is true if e reads none.
func readsOnly(e syntax.Expr, from, to int) bool {
	return !some(e, func(c *rel.Ref) bool { return c.Column < from || c.Column >= to })
}

// readsAmong reports whether all columns of e are among these.
func readsAmong(e syntax.Expr, columns []int) bool {
	return !some(e, func(c *rel.Ref) bool { return !slices.Contains(columns, c.Column) })
}

// shifted adds a number to the position of each column that e reads.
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
		e = u.X
		negated = !negated
	}
}

// asEquality reads e as x = y, or with nullEqual as x IS NOT DISTINCT FROM y. The parser writes the latter as a NOT.
func asEquality(e syntax.Expr) (operands *syntax.Binary, nullEqual, ok bool) {
	inner, negated := withoutNot(e)
	b, isBinary := inner.(*syntax.Binary)
	switch {
	case !isBinary:
		return nil, false, false
	case negated:
		return b, true, b.Op == distinctFrom
	}
	return b, false, b.Op == "="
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
			// Scope.Volatile includes the clock. The function is judged without its arguments, or f(now()) would pass for the
			// clock.
			bare := &syntax.Call{Name: e.Name, Args: slices.Repeat([]syntax.Expr{&syntax.Literal{}}, len(e.Args))}
			return r.compiler.Scope.Volatile(bare) && !r.compiler.Scope.ReadsClock(bare)
		}
		return false
	})
}

// stable reports whether e has one value for a row during the whole query. The batch evaluator reads the clock once.
func (r *rewriter) stable(e syntax.Expr) bool {
	if r.volatile(e) {
		return false
	}
	changesOverTime := r.dataflow && (r.compiler.Scope.ReadsClock(e) || has[*rel.Subplan](e))
	return !changesOverTime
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
	t = traits{volatile: slices.ContainsFunc(rel.Expressions(n), r.volatile), correlated: readsOuter(n)}
	j, _ := n.Op.(*rel.Join)
	for i, input := range n.Inputs {
		below := r.traitsOf(input)
		t.volatile = t.volatile || below.volatile
		// The outer values of a lateral join's right input come from the join, and not from the enclosing query.
		isLateralInput := i > 0 && j != nil && j.Lateral != nil
		if below.correlated && !isLateralInput {
			t.correlated = true
		}
	}
	r.traits[n] = t
	return t
}

// readsOuter reports whether n's own expressions read an outer value, whatever its inputs do.
func readsOuter(n *rel.Node) bool { return slices.ContainsFunc(rel.Expressions(n), has[*rel.Outer]) }

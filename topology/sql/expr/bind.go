package expr

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// MaxResultBytes bounds a text, ARRAY, MAP or STRUCT that an expression builds. A larger result is a failure.
const MaxResultBytes = 4 << 20

// maxFoldedBytes keeps a short statement from holding much memory. A larger constant is not folded, but computed for each row.
const maxFoldedBytes = 16 << 10

// maxErrors bounds the reported errors. The rest of the expression is not checked.
const maxErrors = 100

// Reasons for Scope.Failed that several kinds of expression share.
const (
	whyOverflow = "the number is too large for its type"
	whyZero     = "division by zero"
	whyLarge    = "the result is larger than 4 MiB"
	whyCalendar = "the time is not within the years 1 to 9999"
)

var (
	null = row.Value{}

	typeBoolean   = row.Of(row.Boolean)
	typeInt       = row.Of(row.Int)
	typeBigInt    = row.Of(row.BigInt)
	typeDouble    = row.Of(row.Double)
	typeVarchar   = row.Of(row.Varchar)
	typeTimestamp = row.Of(row.Timestamp)
)

// Bind compiles an expression. Its error joins all problems, each a *syntax.Error. An aggregate that s.Resolve does not resolve
// is an error.
func Bind(e syntax.Expr, s Scope) (Compiled, error) {
	b := newBinder(s)
	c := b.bindRoot(e).Compiled
	if len(b.errs) > 0 {
		return Compiled{}, errors.Join(b.errs...)
	}
	c.origin = &origin{e: e, scope: s, rowless: !b.readsRow}
	return c, nil
}

// binder binds one expression. Closures keep it, and only read it.
type binder struct {
	scope           Scope
	errs            []error
	readsRow        bool
	comparisons     int  // that enclose the current expression
	builders        int  // expressions that count against the budget of a row
	folding, failed bool // a failure during constant folding is recorded, not reported

	collation dbtype.Collation // of the operands so far of the expression that is being bound

	lambdas       *lambdaScope // nil outside of lambdas
	constantBytes int          // of folded constants, for the cost of a lambda
}

func newBinder(s Scope) *binder {
	if s.Memory == nil {
		s.Memory = new(PlanMemory)
	}
	return &binder{scope: s}
}

// operand is a bound expression with its source, for errors.
type operand struct {
	Compiled
	e syntax.Expr
}

// bad reports whether an error was already reported for c, so that enclosing expressions report no other.
func (c Compiled) bad() bool { return c.Eval == nil }

func anyBad(operands ...operand) bool {
	for _, o := range operands {
		if o.bad() {
			return true
		}
	}
	return false
}

func (b *binder) bind(e syntax.Expr) operand {
	if b.poll(); len(b.errs) >= maxErrors || !b.hold(e, nodeBytes) {
		return operand{e: e}
	}
	if b.scope.Resolve != nil {
		c, ok, err := b.scope.Resolve(e)
		if err != nil {
			if len(syntax.Errors(err)) == 0 {
				err = syntax.Errorf(e.Position(), "%v", err)
			}
			b.errs = append(b.errs, err)
			return operand{e: e}
		}
		if ok {
			b.readsRow, b.collation = b.readsRow || !c.Constant, b.collation.Merge(collationOf(c.Type))
			return operand{b.sized(e, c), e}
		}
	}
	c := b.metered(e, b.sized(e, b.collatedNode(e)))
	literal, ok := e.(*syntax.Literal)
	c.quoted, c.inferred = ok && literal.Value.Set && c.Type.Kind == row.Varchar && c.Type.Postgres == "" && c.Type.Rules == nil, nil
	return operand{c, e}
}

// collatedNode is node, and passes the collation of operands on to the text that is computed from them.
func (b *binder) collatedNode(e syntax.Expr) Compiled {
	siblings := b.collation
	b.collation = dbtype.Collation{}
	c := b.node(e)
	if c.Type = b.inherited(c.Type); c.Type.Kind != row.JSON { // which passes it on, as in doc->'a'->>'b'
		b.collation = collationOf(c.Type)
	}
	b.collation = siblings.Merge(b.collation)
	return c
}

func (b *binder) bindAll(list ...syntax.Expr) []operand {
	all := make([]operand, len(list))
	for i, e := range list {
		all[i] = b.bind(e)
	}
	return all
}

func (b *binder) node(e syntax.Expr) Compiled {
	if isComparison(e) {
		b.comparisons++
		defer func() { b.comparisons-- }()
	}
	switch e := e.(type) {
	case *syntax.Literal:
		return constant(e.Type, e.Value)
	case *syntax.ColumnRef:
		return b.refuseAs("42703", e, "there is no column %s here; a text is written in single quotes", shown(e))
	case *syntax.Unary:
		if e.Op == "NOT" {
			return b.not(e)
		}
		return b.negation(e)
	case *syntax.Binary:
		return b.binary(e)
	case *syntax.IsNull:
		return b.isNull(e)
	case *syntax.In:
		return b.in(e)
	case *syntax.Quantified:
		return b.quantified(e)
	case *syntax.Between:
		return b.between(e)
	case *syntax.Like:
		return b.like(e)
	case *syntax.Case:
		return b.choice(e)
	case *syntax.Cast:
		return b.cast(e)
	case *syntax.Call:
		return b.call(e)
	case *syntax.Index:
		return b.index(e)
	case *syntax.Field:
		return b.field(e)
	case *syntax.Construct:
		return b.construct(e)
	case *syntax.Lambda:
		return b.refuse(e, "a lambda can only be an argument of TRANSFORM, FILTER or REDUCE")
	}
	return b.refuse(e, "a value has to stand here")
}

func (b *binder) binary(e *syntax.Binary) Compiled {
	x, y := b.bind(e.X), b.bind(e.Y)
	switch {
	case e.Op == "AND" || e.Op == "OR":
		return b.junction(e, b.expect(x, typeBoolean), b.expect(y, typeBoolean))
	case anyBad(x, y):
		return Compiled{}
	}
	return b.operator(e, x, y)
}

func (b *binder) refuse(at syntax.Expr, format string, args ...any) Compiled {
	return b.refuseAs(codeMismatch, at, format, args...)
}

// failure reports that an expression has failed for a row, and returns its result, NULL.
type failure func(why string) row.Value

func (b *binder) failure(at syntax.Expr) failure {
	pos := at.Position()
	return func(why string) row.Value {
		if b.folding {
			b.failed = true
		} else if b.scope.Failed != nil {
			b.scope.Failed(pos, why)
		}
		return null
	}
}

// bounded returns text that an expression has built, or fails if it is too large.
func (fail failure) bounded(s string) row.Value {
	if len(s) > MaxResultBytes {
		return fail(whyLarge)
	}
	return row.FromText(s)
}

func constant(t row.Type, v row.Value) Compiled {
	return Compiled{Type: t, Constant: true, Eval: func(row.Row) row.Value { return v }}
}

// fold builds the expression that eval computes from operands, and folds constants. A constant that fails is not folded, so that
// the failure is counted for each row.
func (b *binder) fold(t row.Type, eval func(row.Row) row.Value, operands ...operand) Compiled {
	c := Compiled{Type: t, Eval: eval}
	for _, o := range operands {
		if !o.Constant {
			return c
		}
	}
	b.folding, b.failed = true, false
	v := eval(nil)
	b.folding = false
	if b.failed || len(v.Text) > maxFoldedBytes {
		return c
	}
	v.Text, b.constantBytes = strings.Clone(v.Text), b.constantBytes+len(v.Text)
	if v.Text != "" && len(operands) > 0 {
		b.hold(operands[0].e, int64(len(v.Text)))
	}
	return constant(t, v)
}

// resultLimit is MaxResultBytes, or less during folding, so that binding does not build large values only to discard them.
func (b *binder) resultLimit() int64 {
	if b.folding {
		return maxFoldedBytes
	}
	return MaxResultBytes
}

// step converts a value that is not NULL.
type step func(row.Value) row.Value

// on also accepts NULL. A nil step changes nothing.
func (s step) on(v row.Value) row.Value {
	if s == nil || !v.Set {
		return v
	}
	return s(v)
}

// apply applies s to x. NULL stays NULL.
func (b *binder) apply(t row.Type, x operand, s step) operand {
	if s == nil {
		x.Type = t
		return x
	}
	eval, weight := x.Eval, weightOf(x)
	return operand{b.fold(t, func(r row.Row) row.Value {
		v := eval(r)
		if !v.Set {
			return v
		}
		b.building(len(v.Text), weight)
		return s(v)
	}, x), x.e}
}

// pair applies f to x and y. The result is NULL if either is.
func (b *binder) pair(t row.Type, x, y operand, f func(u, v row.Value) row.Value) Compiled {
	left, right, weight := x.Eval, y.Eval, weightOf(x, y)
	if y.Constant && right(nil).Set {
		v := right(nil)
		return b.fold(t, func(r row.Row) row.Value {
			if u := left(r); u.Set {
				b.building(len(u.Text)+len(v.Text), weight)
				return f(u, v)
			}
			return null
		}, x)
	}
	return b.fold(t, func(r row.Row) row.Value {
		if u, v := left(r), right(r); u.Set && v.Set {
			b.building(len(u.Text)+len(v.Text), weight)
			return f(u, v)
		}
		return null
	}, x, y)
}

// shown formats an expression for an error message.
func shown(e syntax.Expr) string { return clipped(syntax.Text(e, nil)) }

// clipped shortens a user's text, and removes terminal control characters.
func clipped(s string) string {
	short := fmt.Sprintf("%.60s", s)
	if len(short) < len(s) {
		short += "…"
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, short)
}

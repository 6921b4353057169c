package expr

import (
	"errors"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// SortTerm is one key of an order of input rows.
type SortTerm struct {
	Compiled
	Descending, NullsFirst bool
}

// Collector computes an aggregate of one group in memory, in time that is at most n log n. It is not safe for concurrent use.
type Collector interface {
	// Add takes what Aggregate.Inputs has returned. It does not keep args.
	Add(args row.Row)
	// Result may be called between calls of Add.
	Result() row.Value
	// Bytes estimates the memory that it needs.
	Bytes() int
}

// valueBytes is the size of a row.Value without its text.
const valueBytes = 32

// BindAggregate compiles a call of an aggregate. s is the scope of its arguments and clauses. Errors are as those of Bind. With the
// zero Dialect, the result never has Distinct.
func BindAggregate(e *syntax.Call, s Scope) (Aggregate, error) {
	b := newBinder(s)
	g := Aggregate{Filter: constant(typeBoolean, row.FromBool(true))}
	a := b.accumulator(e, &g)
	a.typ = b.inherited(a.typ)
	if e.Filter != nil {
		o := b.expect(b.bind(e.Filter), typeBoolean)
		b.condition("FILTER", o)
		g.Filter = o.Compiled
	}
	for i := 0; i < len(e.OrderBy) && !e.WithinGroup; i++ {
		o := e.OrderBy[i]
		g.OrderBy = append(g.OrderBy, SortTerm{b.bind(o.Expr).Compiled, o.Descending, o.NullsFirst})
	}
	if len(b.errs) > 0 {
		return Aggregate{}, errors.Join(b.errs...)
	}
	for i := 0; g.Distinct && i < len(g.Args); i++ { // PostgreSQL finds duplicates by sorting, and people rely on that order
		g.OrderBy = append(g.OrderBy, SortTerm{Compiled: g.Args[i]})
	}
	if a.unordered {
		g.OrderBy = nil
	}
	for i, term := range g.OrderBy {
		g.OrderBy[i].Compiled = s.Using(e.Pos, term.Compiled, dbtype.Order)
	}
	for _, i := range a.best {
		g.Best, g.Distinct = append(g.Best, SortTerm{Compiled: g.Args[i], Descending: a.greatest}), false
	}
	g.Type, g.Width, g.Result, g.Merge, g.Holistic, g.accumulator = a.typ, a.width, a.result, a.merge, a.finish != nil, &a
	g.Add, g.AddArgs = g.feeding(a.add, a.addFrom)
	g.Remove, g.RemoveArgs = g.feeding(a.remove, a.removeFrom)
	return g, nil
}

// accumulator also sets the Args and Distinct of g.
func (b *binder) accumulator(e *syntax.Call, g *Aggregate) (a accumulator) {
	f := b.aggregateOf(e, g)
	if f == nil {
		return a
	}
	if e.WithinGroup {
		ordered := *e
		ordered.Args = append([]syntax.Expr{e.OrderBy[0].Expr}, e.Args...)
		e = &ordered
	}
	c, o := b.resolve(e, f)
	if o == nil {
		return a
	}
	if len(c.args) == 0 {
		c.args = []operand{{constant(typeBoolean, row.FromBool(true)), e}}
	}
	// An accumulator never sees the input row: it reads all but its first argument from the row of Args.
	passed := func(x Compiled) Compiled {
		if g.Args = append(g.Args, x); x.Constant {
			return x
		}
		return Column(len(g.Args)-1, x.Type)
	}
	g.Args = make([]Compiled, 1)
	for i := 1; i < len(c.args); i++ {
		c.args[i].Compiled = passed(c.args[i].Compiled)
	}
	if origin := b.scope.Origin; origin != nil {
		b.scope.Origin = func() Origin {
			o := origin()
			return Origin{passed(o.Partition), passed(o.Offset), passed(o.Time)}
		}
	}
	a = o.aggregate(c)
	if g.Args[0] = c.args[0].Compiled; a.addFrom == nil {
		g.Args = g.Args[:1]
	}
	return a
}

// aggregateOf checks the clauses of a call, and returns its function, or nil after an error.
func (b *binder) aggregateOf(e *syntax.Call, g *Aggregate) *builtin {
	switch f := b.scope.lookUp(e.Name); {
	case !f.isAggregate():
		b.refuseAs(codeWrongObject, e, "%s is no aggregate", clipped(e.Name.Text))
	case f.withinGroup && (!e.WithinGroup || len(e.OrderBy) != 1 || e.Distinct):
		b.refuseAs(codeWrongObject, e, "%s needs WITHIN GROUP (ORDER BY x), with one expression and without DISTINCT", e.Name.Text)
	case e.WithinGroup && !f.withinGroup:
		b.refuseAs(codeWrongObject, e, "%s takes no WITHIN GROUP; write ORDER BY after its last argument", e.Name.Text)
	case !e.Distinct || slices.Contains([]string{"MIN", "MAX", "COLLECT_SET", "COUNT_DISTINCT"}, f.names):
		return f
	case f.names == "COUNT" && b.scope.Dialect == "":
		return builtinNamed("COUNT_DISTINCT")
	case f.names == "COLLECT_LIST" && !b.scope.postgres():
		return builtinNamed("COLLECT_SET")
	case b.scope.Dialect == "":
		b.refuseAs(codeUnsupported, e, "%s(DISTINCT …) is not there yet; COUNT and COLLECT_LIST take DISTINCT", f.names)
	default:
		g.Distinct = true
		return f
	}
	return nil
}

// Inputs appends the values of Args to dst. It reports false if the row is ignored, because of Filter or a NULL.
func (g *Aggregate) Inputs(dst, in row.Row) (args row.Row, ok bool) {
	if !g.Filter.Eval(in).True() {
		return dst, false
	}
	args = dst
	for i := range g.Args {
		v := g.Args[i].Eval(in)
		if !v.Set && (i == 0 && !g.accumulator.nulls || g.accumulator.strict) {
			return dst, false
		}
		args = append(args, v)
	}
	return args, true
}

// feeding adapts whichever of an accumulator's two forms of a change is set.
func (g *Aggregate) feeding(ofValue func(row.Row, row.Value), ofArgs func(state, args row.Row, v row.Value),
) (withRow, withArgs func(state, r row.Row)) {
	switch filter, x, nulls := g.Filter.Eval, g.Args[0].Eval, g.accumulator.nulls; {
	case ofArgs != nil:
		withArgs = func(state, args row.Row) { ofArgs(state, args, args[0]) }
		withRow = func(state, in row.Row) {
			if args, ok := g.Inputs(make(row.Row, 0, len(g.Args)), in); ok {
				ofArgs(state, args, args[0])
			}
		}
	case ofValue != nil:
		if g.accumulator.shortcut != nil {
			x = g.accumulator.shortcut
		}
		withArgs = func(state, args row.Row) { ofValue(state, args[0]) }
		withRow = func(state, in row.Row) {
			if !filter(in).True() {
				return
			}
			if v := x(in); v.Set || nulls {
				ofValue(state, v)
			}
		}
	}
	return withRow, withArgs
}

// NewCollector returns an empty Collector. Like Add, it leaves Distinct and OrderBy to its caller.
func (g Aggregate) NewCollector() Collector {
	if g.Holistic {
		return &listCollector{finish: g.accumulator.finish}
	}
	return &stateCollector{make(row.Row, g.Width), g.AddArgs, g.Result}
}

type stateCollector struct {
	state  row.Row
	add    func(state, args row.Row)
	result func(row.Row) row.Value
}

func (c *stateCollector) Add(args row.Row)  { c.add(c.state, args) }
func (c *stateCollector) Result() row.Value { return c.result(c.state) }

func (c *stateCollector) Bytes() (n int) {
	for _, v := range c.state {
		n += valueBytes + len(v.Text)
	}
	return n
}

type listCollector struct {
	packed []byte
	rows   int
	finish func(packed string) row.Value
}

func (c *listCollector) Add(args row.Row) {
	c.packed, c.rows = row.AppendPacked(c.packed, args...), c.rows+1
}
func (c *listCollector) Bytes() int { return 2*len(c.packed) + valueBytes*c.rows }

func (c *listCollector) Result() row.Value {
	if c.rows == 0 {
		return null
	}
	return c.finish(string(c.packed))
}

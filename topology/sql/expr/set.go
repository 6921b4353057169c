package expr

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Set is a compiled call of a set-returning function.
type Set struct {
	Columns []row.Column
	// Open evaluates the arguments. Each call of next writes a result to out[:len(Columns)], or reports that there is no more.
	// Open is safe for concurrent use. A failure ends the results.
	Open func(in row.Row) (next func(out row.Row) bool)
}

// BindSet compiles a call of a set-returning function. Errors are as those of Bind.
func BindSet(e *syntax.Call, s Scope) (set Set, err error) {
	b, f := newBinder(s), s.lookUp(e.Name)
	if !f.isSet() {
		return set, syntax.Codef(codeWrongObject, e.Pos, "%s is no set-returning function", clipped(e.Name.Text))
	}
	onlySet := *f
	onlySet.scalar = nil
	if c, o := b.resolve(e, &onlySet); o != nil && b.plainCall(e) {
		set = o.set(c)
		set.Columns = append([]row.Column(nil), set.Columns...)
		for i, column := range set.Columns {
			set.Columns[i].Type = b.inherited(column.Type)
		}
	}
	return set, errors.Join(b.errs...)
}

// plainCall reports whether a call has none of the clauses of an aggregate, and records an error if it has.
func (b *binder) plainCall(e *syntax.Call) bool {
	if e.Distinct || e.Filter != nil || len(e.OrderBy) > 0 || e.Over != nil {
		b.refuseAs(codeWrongObject, e, "DISTINCT, FILTER, ORDER BY and OVER belong to aggregates, and %s is none", clipped(e.Name.Text))
		return false
	}
	return true
}

func pgSet(signatures string, build func(*call) Set) []overload {
	return signed(signatures, overload{set: build})
}

// strictSet makes a Set that is empty if an argument is NULL. Without columns it has one, named after the function.
func (c *call) strictSet(open func(args row.Row) func(row.Row) bool, columns ...row.Column) Set {
	if columns == nil {
		columns = []row.Column{{Name: strings.ToLower(c.name), Type: c.result}}
	}
	return Set{Columns: columns, Open: func(in row.Row) func(row.Row) bool {
		if args := c.evalAll(in); !slices.Contains(args, null) {
			return open(args)
		}
		return noRows
	}}
}

func noRows(row.Row) bool { return false }

func rowsOf[T any](items []T, write func(out row.Row, item T)) func(row.Row) bool {
	return func(out row.Row) bool {
		if len(items) == 0 {
			return false
		}
		write(out, items[0])
		items = items[1:]
		return true
	}
}

var pgSetFunctions = []*builtin{
	{names: "UNNEST EXPLODE", forms: "(array) → rows", about: "The elements. In the dialect postgres, UNNEST also opens nested arrays.",
		overloads: pgSet("anyarray -> anyelement", pgUnnest)},
	{names: "GENERATE_SERIES", forms: "(from, to [, step]) → rows",
		about: "Numbers or timestamps, including to. In a select list of the dialect ksql, an ARRAY of integers.",
		takes: []*class{wholes, wholes, wholes}, optional: 1, scalar: seriesArray,
		overloads: pgSet("int|int8|numeric: T T T? -> T; timestamp|timestamptz: T T interval -> T", pgSeries)},
	{names: "GENERATE_SUBSCRIPTS", forms: "(array, dimension [, reverse]) → rows", about: "The valid subscripts.",
		overloads: pgSet("anyarray int bool? -> int", pgSubscripts)},
	{names: "_PG_EXPANDARRAY", forms: "(array) → rows of x, n", about: "The elements with their positions from 1.",
		overloads: pgSet("anyarray -> anyelement", pgExpandArray)},
}

func (c *call) elementsOf(array Compiled) Set {
	if array.bad() {
		return Set{}
	}
	columns := []row.Column{{Name: strings.ToLower(c.name), Type: *array.Type.Element}}
	return Set{Columns: columns, Open: func(in row.Row) func(row.Row) bool {
		rest := array.Eval(in).Text
		return func(out row.Row) (ok bool) {
			out[0], rest, ok = row.Next(rest)
			return ok
		}
	}}
}

func pgExpandArray(c *call) Set {
	return c.strictSet(func(args row.Row) func(row.Row) bool {
		var n int64
		rest := args[0].Text
		return func(out row.Row) (ok bool) {
			if out[0], rest, ok = row.Next(rest); ok {
				n++
				out[1] = row.FromInt(n)
			}
			return ok
		}
	}, row.Column{Name: "x", Type: c.result}, row.Column{Name: "n", Type: typeInt})
}

// pgBounds returns the first and last subscript of a dimension; last < first if it is absent or empty.
func pgBounds(t row.Type, array row.Value, dimension int64) (first, last int64) {
	for ; dimension > 1 && t.Kind == row.Array; dimension-- {
		t, array = *t.Element, partAt(array.Text, 0)
	}
	switch {
	case dimension != 1 || t.Kind != row.Array:
		return 1, 0
	case pgtext.IsVector(t):
		return 0, countParts(array.Text) - 1
	}
	return 1, countParts(array.Text)
}

func pgSubscripts(c *call) Set {
	return c.strictSet(func(args row.Row) func(row.Row) bool {
		first, last := pgBounds(c.args[0].Type, args[0], args[1].Int())
		if len(args) == 3 && args[2].True() {
			return integerSeries(last, first, -1)
		}
		return integerSeries(first, last, 1)
	})
}

func integerSeries(from, to, by int64) func(row.Row) bool {
	more := true
	return func(out row.Row) bool {
		if !more || cmp.Compare(from, to) == cmp.Compare(by, 0) {
			return false
		}
		out[0] = row.FromInt(from)
		from, more = add(from, by)
		return true
	}
}

const whyStep = "the step does not lead from the start to the end"

func pgSeries(c *call) Set {
	order, zone := orderOf(c.result), c.zoneOf(c.result)
	return c.strictSet(func(args row.Row) func(row.Row) bool {
		v, last, by := args[0], args[1], append(args, row.FromInt(1))[2]
		var direction int
		var advance step
		if c.result.Kind == row.Timestamp {
			direction = intervalSign(by)
			advance = func(v row.Value) row.Value { return shifted(v, intervalOf(by), zone) }
		} else {
			direction = numberOf(by).Sign()
			advance = func(v row.Value) row.Value { return c.fail.numeric(numberOf(v).Add(numberOf(by))) }
		}
		if direction == 0 {
			c.fail(whyStep)
			return noRows
		}
		if isWhole(c.result) {
			return integerSeries(v.Int(), last.Int(), by.Int())
		}
		return func(out row.Row) bool {
			if !v.Set || order(v, last) == direction {
				return false
			}
			if out[0], v = v, advance(v); v.Set && order(v, out[0]) != direction { // as '1 month -29 days' can
				v = c.fail(whyStep)
			}
			return true
		}
	})
}

// seriesArray is ksqlDB's GENERATE_SERIES, whose default step goes towards the end.
func seriesArray(c *call) Compiled {
	return c.strict(row.ArrayOf(commonNumber(c.args[0].Type, c.args[1].Type)), func(a values) row.Value {
		direction := cmp.Compare(a[1].Int(), a[0].Int())
		by := cmp.Or(a[2], row.FromInt(int64(direction|1))).Int()
		if by == 0 || cmp.Compare(0, by) == direction {
			return c.fail(whyStep)
		}
		c.poll()
		var packed []byte
		for next, out := integerSeries(a[0].Int(), a[1].Int(), by), make(row.Row, 1); next(out); {
			if packed = row.AppendPacked(packed, out[0]); c.tooLarge(int64(len(packed))) {
				return c.fail(whyLarge)
			}
		}
		return row.FromText(string(packed))
	})
}

package expr

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// hasForm reports whether v is held as row.Kind says of t.
func hasForm(t row.Type, v row.Value) bool {
	switch {
	case !v.Set || t.Kind == row.Unknown:
		return v == null
	case t.Nested():
		return v.Num == 0 && partsHaveForm(t, v.Text)
	case t.Kind == row.Varchar || t.Kind == row.Bytes:
		return v.Num == 0
	case pgOnly(t):
		again, err := row.ParseText(t, string(row.AppendText(nil, t, v)))
		return err == nil && again == v
	case t.Kind == row.Decimal:
		again, err := row.ParseText(t, v.Text)
		return err == nil && again == v && t.Scale <= t.Precision && t.Precision <= row.MaxPrecision
	}
	n := v.Int()
	return v.Text == "" && (t.Kind != row.Boolean || v.Num <= 1) && (t.Kind != row.Int || n == int64(int32(n))) &&
		(t.Kind != row.Time || n >= 0 && n < dayMs)
}

func partsHaveForm(t row.Type, packed string) bool {
	all, err := row.Unpack(nil, packed)
	ok := err == nil && (t.Kind != row.Struct || len(all) == len(t.Fields)) && (t.Kind != row.Map || len(all)%2 == 0)
	for i := 0; ok && i < len(all); i++ {
		switch {
		case t.Kind == row.Struct:
			ok = hasForm(t.Fields[i].Type, all[i])
		case t.Kind == row.Map && i%2 == 0:
			ok = all[i].Set && (i == 0 || all[i-2].Text < all[i].Text)
		default:
			ok = hasForm(*t.Element, all[i])
		}
	}
	return ok
}

// Goal: hasForm finds what is wrong. Method: values that break each rule.
func TestFormControl(t *testing.T) {
	for i, c := range []struct {
		t row.Type
		v row.Value
	}{
		{typeInt, row.FromInt(1 << 31)}, {typeBoolean, row.FromInt(2)}, {decimalOf(2, 2), row.FromText("1.5")}, {typeInt, row.Value{Num: 1}},
		{decimalOf(1, 1), row.FromText("-0.0")}, {row.ArrayOf(typeInt), row.Pack(row.FromText("x"))},
		{row.MapOf(typeInt), row.Pack(row.FromText("b"), null, row.FromText("a"), null)},
	} {
		if hasForm(c.t, c.v) {
			t.Errorf("case %d is taken", i)
		}
	}
}

// examine binds and evaluates text, and reports whether it binds. The result has to have its form, and to be the same if the columns
// are constants, which takes other ways through the binder.
func (b *bench) examine(t *testing.T, text string) bool {
	e, err := syntax.ParseExpr(text)
	if err != nil {
		return false
	}
	b.failures = nil
	if call, ok := e.(*syntax.Call); ok && b.IsAggregate(call.Name.Text) {
		return b.examineAggregate(t, call, text)
	}
	c, err := Bind(e, b.Scope)
	if err != nil {
		if len(syntax.Errors(err)) == 0 {
			t.Fatalf("%s: an error without a place: %v", text, err)
		}
		return false
	}
	v := c.Eval(b.row)
	if !hasForm(c.Type, v) || !hasForm(c.Type, c.Eval(make(row.Row, len(b.row)))) {
		t.Fatalf("%s: %.200v is no %s", text, v, c.Type)
	}
	folded, err := Bind(e, Scope{Dialect: b.Dialect, Resolve: func(e syntax.Expr) (Compiled, bool, error) {
		column, ok, err := b.resolve(e)
		if ok {
			column = constant(column.Type, column.Eval(b.row))
		}
		return column, ok, err
	}})
	if err == nil && folded.Type.Equal(c.Type) && folded.Eval(nil) != v && !b.Volatile(e) {
		t.Fatalf("%s: %.200v of columns, %.200v of constants", text, v, folded.Eval(nil))
	}
	return true
}

func (b *bench) examineAggregate(t *testing.T, call *syntax.Call, text string) bool {
	a, err := BindAggregate(call, b.Scope)
	if err != nil {
		return false
	}
	state := make(row.Row, a.Width)
	for _, change := range []func(state, in row.Row){nil, a.Add, a.Add, a.Add, a.Remove} {
		if change != nil {
			change(state, b.row)
		}
		if v := a.Result(state); !hasForm(a.Type, v) {
			t.Fatalf("%s: %.200v is no %s", text, v, a.Type)
		}
	}
	return true
}

var (
	leaves = strings.Fields(`NULL 0 1 -1 2 2147483647 9223372036854775807 (-9223372036854775807-1) 0.5 -0.05 1e308 -0e0 '' '.' '%' '$1' '$[0]'
		'[1]' 'yyyy' 'UTC' 'day' 'months' '2024-01-31' 99999999999999999999999999999999999999 0.00000000000000000000000000000000000001 ARRAY[]`)
	shapes = strings.Split(`# + #;# - #;# * #;# / #;# % #;- #;# || #;# = #;# < #;# AND #;# OR #;NOT #;# IS NULL;# IS DISTINCT FROM #;`+
		`# IN (#, #);# BETWEEN # AND #;# LIKE #;CASE # WHEN # THEN # ELSE # END;#[#];ARRAY[#, #];MAP(# := #);STRUCT(f := #);#::INT;#::BIGINT;`+
		`#::DOUBLE;#::DECIMAL(38, 20);#::DECIMAL(3, 3);#::VARCHAR;#::DATE;#::TIME;#::TIMESTAMP;#::BOOLEAN;#::ARRAY<DOUBLE>`, ";")
)

// Goal: whatever binds gives a value of its type without a panic, folded or not. Method: expressions that grow from those that did bind.
func TestRandomExpressions(t *testing.T) {
	integration.Slow(t)
	random, b := rand.New(rand.NewPCG(1, 2)), newBench(t)
	b.Dialect = syntax.KSQL
	pool, list, bound := append([]string{}, leaves...), List(nil), 0
	for _, c := range sample {
		pool = append(pool, c[0])
	}
	first := len(pool)
	for range 60_000 {
		text := shapes[random.IntN(len(shapes))]
		if random.IntN(3) > 0 {
			text = list[random.IntN(len(list))].Name + "(#" + strings.Repeat(", #", random.IntN(3)) + ")"
		}
		for strings.Contains(text, "#") {
			from := [...]int{first, first, len(pool)}[random.IntN(3)]
			text = strings.Replace(text, "#", "("+pool[random.IntN(from)]+")", 1)
		}
		if b.examine(t, text) {
			if bound++; len(text) < 200 {
				pool = append(pool, text)
			}
		}
	}
	if bound < 5000 {
		t.Errorf("only %d expressions bind", bound)
	}
}

// Goal: arithmetic and comparisons of exact numbers are right, or fail since their type is too small. Method: seeded pairs against big.Rat.
func TestExactNumbers(t *testing.T) {
	random, b := rand.New(rand.NewPCG(3, 4)), newBench(t)
	number := func() (string, *big.Rat) {
		digits := fmt.Sprintf("%019d%019d", random.Int64(), random.Int64())[37-random.IntN([...]int{3, 20, 38}[random.IntN(3)]):]
		if cut := random.IntN(2 * len(digits)); cut < len(digits) {
			digits = digits[:cut] + "." + digits[cut:]
		}
		digits = [...]string{"", "-"}[random.IntN(2)] + digits
		n, _ := new(big.Rat).SetString(digits + "e0")
		return "(" + digits + ")", n
	}
	for range 3000 {
		x, m := number()
		y, n := number()
		if got := b.compile(t, x+" < "+y).Eval(nil).True(); got != (m.Cmp(n) < 0) {
			t.Fatalf("%s < %s is %v", x, y, got)
		}
		want := map[string]*big.Rat{"+": new(big.Rat).Add(m, n), "-": new(big.Rat).Sub(m, n), "*": new(big.Rat).Mul(m, n)}
		if n.Sign() != 0 {
			q := new(big.Rat).Quo(m, n)
			cut := new(big.Rat).SetInt(new(big.Int).Quo(q.Num(), q.Denom()))
			if want["/"], want["%"] = q, new(big.Rat).Sub(m, new(big.Rat).Mul(cut, n)); isWhole(b.compile(t, x+" / "+y).Type) {
				want["/"] = cut
			}
		}
		for op, exact := range want {
			c := b.compile(t, x+" "+op+" "+y)
			v, err := row.ParseText(c.Type, exact.FloatString(c.Type.Scale))
			if got := c.Eval(nil); got != v || err != nil && c.Type.Kind == row.Decimal && c.Type.Precision < row.MaxPrecision {
				t.Fatalf("%s %s %s is %s %v, not %v", x, op, y, c.Type, got, v)
			}
		}
	}
}

// Goal: no text makes the binder or an expression panic, and each result has the form of its type. Method: fuzzing.
func FuzzExpression(f *testing.F) {
	for _, text := range append(withoutAllocation, `EXTRACTJSONFIELD('{"a":[1,"x"]}', '$.a[1]')`, "topk(price / i, 2) FILTER (WHERE yes)",
		"PARSE_TIMESTAMP('31 Jan 24 1:02.5 PM +01', 'd MMM yy h:mm[.SS] a X')", "FORMAT_TIMESTAMP(ts, 'EEE D k VV', 'UTC+01')",
		"REGEXP_REPLACE(s, '(?P<n>.)', '${n}$1')", "CAST(st AS STRUCT<city BYTES>)", "INSTR(s, 'e', -2, 1)", "DATEADD(YEARS, i, born)") {
		f.Add(text)
	}
	b := newBench(f)
	f.Fuzz(func(t *testing.T, text string) { b.examine(t, text) })
}

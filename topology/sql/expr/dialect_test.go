package expr

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func dialectBench(t testing.TB, d syntax.Dialect, own ...Function) *bench {
	b := newBench(t, own...)
	b.Dialect, b.Now = d, func() int64 { return 1706696130250 }
	return b
}

func (b *bench) parse(t testing.TB, text string) syntax.Expr {
	t.Helper()
	e, err := syntax.ParseExprDialect(text, b.Dialect)
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	return e
}

// checkDialect is check with the full grammar. Errors and failures are shown as their SQLSTATE.
func (b *bench) checkDialect(t *testing.T, cases string) {
	t.Helper()
	b.Failed = func(_ syntax.Pos, why string) { b.failures = append(b.failures, SQLState(why)) }
	table(t, cases, func(written string) string {
		c, err := Bind(b.parse(t, written), b.Scope)
		if err != nil {
			return syntax.Errors(err)[0].Code
		}
		return b.told(c.Type, c.Eval(b.row))
	})
}

// Goal: what PostgreSQL cannot confirm holds in the dialect postgres: our types, the clock, and limits. Method: a table.
func TestPostgresExtensions(t *testing.T) {
	dialectBench(t, syntax.Postgres).checkDialect(t, `
		st -> 'geo' ->> 'lat' ⇒ VARCHAR 48.4
		st -> 'city' ⇒ JSON "Ulm"
		(st).geo.lat ⇒ DOUBLE 48.4
		m ->> 'k' || m['v'] ⇒ VARCHAR vw
		st @> '{"city": "Ulm"}' AND m = '{"v": "w", "k": "v"}' ⇒ BOOLEAN true
		date_trunc('hour', ROWTIME) ⇒ TIMESTAMP 2024-01-31T10:00:00.000
		ROWTIME = now() AND ts = current_timestamp ⇒ BOOLEAN true
		age(date '2023-12-30') ⇒ INTERVAL 1 mon 1 day
		round(d / 3, 2) ⇒ DOUBLE 0.83
		concat('a', NULL, yes, price * 2) ⇒ VARCHAR atrue24.68
		timestamptz '2024-01-01 00:00:00.9996' ⇒ TIMESTAMP 2024-01-01T00:00:01.000
		ts + interval '9000 years' ⇒ TIMESTAMP NULL !22008
		nan::numeric ⇒ NUMERIC NULL !0A000
		1e4000 * 1e4000 ⇒ NUMERIC NULL !22003
		1.5 ^ 1e4000 ⇒ NUMERIC NULL !22003
		repeat(s, 2000000000) ⇒ VARCHAR NULL !54000
		format('%9999999s', s) ⇒ VARCHAR NULL !54000
		s::char(9999999) ⇒ VARCHAR NULL !54000
		regexp_replace(repeat('a', 3000), '', repeat('b', 3000), 'g') ⇒ VARCHAR NULL !54000
		repeat('x', 4000000) LIKE '%' || repeat('x_', 3000) || 'y%' ⇒ BOOLEAN NULL !54000
		repeat('x', 4000000) ~ '(x.){1000}y' ⇒ BOOLEAN NULL !54000
		length(repeat('x', 20000) || lpad('', 20000) || format('%20000s', '')) ⇒ INT 60000
		to_char(1, 'RN') ⇒ 0A000`)
}

// Goal: the new functions work in the dialect ksql, with ksqlDB's meaning where it has one. Method: a table.
func TestAddedFunctionsInKSQL(t *testing.T) {
	dialectBench(t, syntax.KSQL).checkDialect(t, `
		sqrt(6.25) ⇒ DOUBLE 2.5
		sqrt(-1) ⇒ DOUBLE NaN
		log(exp(1)) ⇒ DOUBLE 1.0
		sign(-price) ⇒ INT -1
		trunc(-d) ⇒ BIGINT -2
		trunc(price, 1) ⇒ DECIMAL(10, 2) 12.30
		'a' || NULL || extract(year FROM ts) ⇒ VARCHAR a2024
		floor(extract(epoch FROM ts) / 60) ⇒ NUMERIC 28444935
		date_bin(INTERVAL '10 minutes', ts) ⇒ TIMESTAMP 2024-01-31T10:10:00.000
		now() - INTERVAL '1 hour' ⇒ TIMESTAMP 2024-01-31T09:15:30.250
		INTERVAL '1 day' < age(born, ts) ⇒ BOOLEAN true
		split_part(ip, '.', -1) ~ '^9' ⇒ BOOLEAN true`)
}

// Goal: a parameter takes the type that its place needs. Method: a table.
func TestParameterTypes(t *testing.T) {
	b := dialectBench(t, syntax.Postgres)
	var inferred []row.Type
	b.Resolve = func(e syntax.Expr) (Compiled, bool, error) {
		if _, ok := e.(*syntax.Parameter); ok {
			return Untyped(func(t row.Type) { inferred = append(inferred, t) }), true, nil
		}
		return b.resolve(e)
	}
	table(t, `
		$1 = amount AND $2 ⇒ bigint, boolean
		price > $1 + 1 ⇒ integer
		price IN ($1, $2) ⇒ numeric, numeric
		i = ANY ($1) ⇒ integer[]
		ts + $1 BETWEEN $2 AND $3::date ⇒ interval, date, timestamp with time zone
		substr($1, $2) LIKE $3 || '%' ⇒ text, integer, text
		coalesce($1, d) + a[$2] ⇒ double precision, integer
		chr($1) ⇒ integer
		mask_left(s, $1) ⇒ bigint`, func(written string) string {
		inferred = nil
		if _, err := Bind(b.parse(t, written), b.Scope); err != nil {
			return err.Error()
		}
		return pgTypeNames(inferred)
	})
}

// Goal: a program's function keeps its name when a built-in function, aggregate or set gets it too. Method: one of each.
func TestOwnFunctionsWin(t *testing.T) {
	for _, name := range []string{"sqrt", "mode", "explode", "now"} {
		own := []Function{Func(name, func(n int64) int64 { return -n })}
		newBench(t, own...).check(t, name+"(i) ⇒ BIGINT -7")
		b := dialectBench(t, syntax.Postgres, own...)
		b.checkDialect(t, name+"('7') ⇒ BIGINT -7")
		if e := b.parse(t, name+"(i)"); IsAggregate(name) || b.IsAggregate(name) || b.IsSetReturning(name) || b.ReadsClock(e) || !b.Volatile(e) {
			t.Errorf("%s is taken for the built-in function", name)
		}
		if err := Check(own); err != nil || len(List(own)) != len(List(nil)) {
			t.Errorf("%s is refused or listed twice: %v", name, err)
		}
	}
}

// Goal: volatile expressions are recognized. Method: a table of Volatile and ReadsClock.
func TestVolatile(t *testing.T) {
	b := dialectBench(t, syntax.Postgres)
	table(t, `
		ts > current_timestamp - interval '1 day' ⇒ true true
		age(ts) ⇒ true true
		unix_timestamp() ⇒ true true
		abs(random()) ⇒ true false
		age(ts, ts) * unix_timestamp(ts) ⇒ false false`, func(written string) string {
		return fmt.Sprint(b.Volatile(b.parse(t, written)), b.ReadsClock(b.parse(t, written)))
	})
}

// Goal: Typed functions supply casts and their own error codes. Method: a catalog of one table.
func TestTypedFunctions(t *testing.T) {
	in := Signature{Name: "regclassin", Parameters: []row.Type{typeVarchar}, Result: typeBigInt, Eval: func(args row.Row) (row.Value, error) {
		if args[0].Text != "orders" {
			return null, syntax.Codef("42P01", syntax.Pos{}, "no such table")
		}
		return row.FromInt(11), nil
	}}
	out := Signature{Name: "regclassout", Eval: func(row.Row) (row.Value, error) { return row.FromText("orders"), nil }}
	dialectBench(t, syntax.Postgres, Typed(in), Typed(out)).checkDialect(t, `
		amount = 'orders'::regclass ⇒ BOOLEAN true
		'11'::regclass::text ⇒ VARCHAR orders
		'other'::regclass ⇒ 42P01
		s::regclass ⇒ BIGINT NULL !42P01
		regclassin(ns) ⇒ BIGINT NULL
		regclassin(1) ⇒ 42883`)
}

// Goal: a type that doubles with each subquery is refused before anything walks it. Method: a column with 2^60 fields.
func TestHugeTypeIsRefused(t *testing.T) {
	b := dialectBench(t, syntax.Postgres)
	for range 60 {
		b.columns[0].Type = row.Type{Kind: row.Struct, Fields: []row.Column{b.columns[0], b.columns[0]}}
	}
	b.checkDialect(t, "i = i ⇒ 54001")
}

// Goal: whatever binds in the dialect postgres gives a value of its type without a panic. Method: all functions and operators, with
// seeded choices of extreme arguments.
func TestRandomCallsInPostgres(t *testing.T) {
	random, b := rand.New(rand.NewPCG(5, 6)), dialectBench(t, syntax.Postgres)
	var pool []syntax.Expr
	for _, text := range slices.Concat(leaves, strings.Fields(`i amount d price yes s s raw ts born noon a m st ni ns nan -2147483648 ROW(1,s)
		'[1,{}]'::jsonb '-1ms'::interval '178000000y'::interval '0001-01-01'::date '9999-12-31'::date ARRAY[a] ARRAY[s] '-inf'::float8`)) {
		pool = append(pool, b.parse(t, text))
	}
	pick := func() syntax.Expr { return pool[random.IntN(len(pool))] }
	list, operators, bound := List(nil), strings.Fields("+ - * / % ^ || = < << -> ->> #> #- @> && ? ~"), 0
	for range 40_000 {
		call := &syntax.Call{Name: syntax.Name{Text: list[random.IntN(len(list))].Name}}
		call.Args = []syntax.Expr{pick(), pick(), pick(), pick()}[:1+random.IntN(2)+random.IntN(2)*random.IntN(3)]
		e := []syntax.Expr{call, call, &syntax.Binary{Op: operators[random.IntN(len(operators))], X: pick(), Y: pick()}}[random.IntN(3)]
		if b.IsAggregate(call.Name.Text) {
			b.examineAggregate(t, call, shown(call))
		} else if c, err := Bind(e, b.Scope); err == nil {
			if bound++; !hasForm(c.Type, c.Eval(b.row)) || !hasForm(c.Type, c.Eval(make(row.Row, len(b.row)))) {
				t.Fatalf("%s: %#v is no %s", syntax.Text(e, nil), c.Eval(b.row), c.Type)
			}
		}
	}
	if bound < 3000 {
		t.Errorf("only %d expressions bind", bound)
	}
}

// hotPaths has the allocations that an expression may make for a row.
var hotPaths = map[string]float64{
	"amount % 123 = 0 AND i IN (1, 2)": 0, "0.908 * amount": 1, "0.908 * amount > 1000000": 1, "price / i": 1, "extract(hour FROM ts) >= 8": 0,
	"to_char(ts, 'YYYY-MM-DD')": 1, "split_part(ip, '.', 4)": 0, "ts - interval '10 seconds' < ts": 0, "date_trunc('day', ts)": 0,
}

// Goal: common expressions allocate only their result. Method: count.
func TestPostgresAllocations(t *testing.T) {
	b := dialectBench(t, syntax.Postgres)
	for text, most := range hotPaths {
		c, err := Bind(b.parse(t, text), b.Scope)
		if err != nil {
			t.Fatal(err)
		}
		if n := testing.AllocsPerRun(20, func() { c.Eval(b.row) }); n > most {
			t.Errorf("%s allocates %v times", text, n)
		}
	}
}

func BenchmarkPostgres(t *testing.B) {
	b := dialectBench(t, syntax.Postgres)
	for _, text := range slices.Sorted(maps.Keys(hotPaths)) {
		c, _ := Bind(b.parse(t, text), b.Scope)
		t.Run(text, func(t *testing.B) {
			t.ReportAllocs()
			for t.Loop() {
				c.Eval(b.row)
			}
		})
	}
}

// Goal: the manual has a table for each group of PostgreSQL's functions, as SHOW FUNCTIONS describes them. Method: compare.
func TestPostgresManualIsComplete(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/sql-functions.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range pgGroups {
		if rows := manualRows(group); !strings.Contains(string(page)+"\n", "---|\n"+rows+"\n") {
			t.Errorf("the manual lacks this table:\n%s", rows)
		}
	}
}

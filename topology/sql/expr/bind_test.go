package expr

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// sample is the columns of all tests, each with the expression that gives its value.
var sample = [][2]string{
	{"i", "7"}, {"amount", "CAST(11 AS BIGINT)"}, {"d", "2.5e0"}, {"price", "CAST(12.34 AS DECIMAL(10, 2))"}, {"yes", "TRUE"},
	{"s", "'Grüße 42'"}, {"ip", "'1.2.3.95'"}, {"raw", "CAST('AQID' AS BYTES)"}, {"ts", "TIMESTAMP '2024-01-31T10:15:30.250'"},
	{"born", "DATE '2024-02-29'"}, {"noon", "TIME '12:00:00'"}, {"ROWTIME", "1706696130250"},
	{"a", "ARRAY[10, NULL, 30]"}, {"m", "MAP('k' := 'v', 'v' := 'w')"}, {"st", "STRUCT(city := 'Ulm', geo := STRUCT(lat := 48.4e0))"},
	{"ni", "CAST(NULL AS INT)"}, {"nb", "CAST(NULL AS BOOLEAN)"}, {"ns", "CAST(NULL AS VARCHAR)"}, {"nan", "CAST('NaN' AS DOUBLE)"},
}

// bench is a scope over sample that notes failures.
type bench struct {
	Scope
	columns  []row.Column
	row      row.Row
	failures []string
}

func newBench(t testing.TB, own ...Function) *bench {
	b := &bench{}
	for _, column := range sample {
		c := b.compile(t, column[1])
		b.columns, b.row = append(b.columns, row.Column{Name: column[0], Type: c.Type}), append(b.row, c.Eval(nil))
	}
	b.Scope = Scope{Resolve: b.resolve, Functions: own, Failed: func(at syntax.Pos, why string) {
		b.failures = append(b.failures, fmt.Sprintf("%d: %s", at.Column, why))
	}}
	return b
}

func (b *bench) resolve(e syntax.Expr) (Compiled, bool, error) {
	ref, ok := e.(*syntax.ColumnRef)
	if !ok {
		return Compiled{}, false, nil
	}
	if i := fieldIndex(b.columns, ref.Name.Text); i >= 0 {
		return Column(i, b.columns[i].Type), true, nil
	}
	return Compiled{}, false, errors.New("no column " + ref.Name.Text)
}

func parsed(t testing.TB, text string) syntax.Expr {
	t.Helper()
	e, err := syntax.ParseExpr(text)
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	return e
}

func (b *bench) compile(t testing.TB, text string) Compiled {
	t.Helper()
	c, err := Bind(parsed(t, text), b.Scope)
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	return c
}

// told is a value with its type, and the failures since the last time.
func (b *bench) told(t row.Type, v row.Value) string {
	text := strings.Join(append([]string{fmt.Sprintf("%s %s", t, row.AppendText(nil, t, v))}, b.failures...), " !")
	b.failures = nil
	return text
}

// table has a case in each line: what is written, " ⇒ ", and what is wanted. A wanted text that ends in … is a prefix.
func table(t *testing.T, cases string, run func(written string) string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(cases)) {
		written, want, _ := strings.Cut(strings.TrimSpace(line), " ⇒ ")
		got := run(written)
		if prefix, open := strings.CutSuffix(want, "…"); got != want && (!open || !strings.HasPrefix(got, prefix)) {
			t.Errorf("%s\n got %.300s\nwant %s", written, got, want)
		}
	}
}

func (b *bench) check(t *testing.T, cases string) {
	t.Helper()
	table(t, cases, func(written string) string {
		c, err := Bind(parsed(t, written), b.Scope)
		if err != nil {
			return strings.ReplaceAll(err.Error(), "\n", " & ")
		}
		if len(b.failures) > 0 {
			t.Errorf("%s: a failure was told while it was bound", written)
		}
		return b.told(c.Type, c.Eval(b.row))
	})
}

// Goal: numbers widen, DECIMAL is exact, and what cannot be computed is NULL and told with its place. Method: a table.
func TestArithmetic(t *testing.T) {
	newBench(t).check(t, `
		i + 1 ⇒ INT 8
		i * amount - 2 ⇒ BIGINT 75
		-i / 2 ⇒ INT -3
		-i % 4 ⇒ INT -3
		i + ni ⇒ INT NULL
		NULL + NULL ⇒ NULL NULL
		1 / 0 ⇒ INT NULL !3: division by zero
		i % 0 ⇒ INT NULL !3: division by zero
		d / 0 ⇒ DOUBLE NULL !3: division by zero
		price % 0.0 ⇒ DECIMAL(2, 2) NULL !7: division by zero
		2147483647 + i ⇒ INT NULL !12: the number is too large for its type
		9223372036854775807 + i ⇒ BIGINT NULL !21: the number is too…
		(-9223372036854775807 - 1) / -1 ⇒ BIGINT NULL !28: the number is too…
		-(-9223372036854775807 - 1) ⇒ BIGINT NULL !1: the number is too…
		d * 1e308 ⇒ DOUBLE NULL !3: the result is no finite number
		d * 1.5 + i - 1 ⇒ DOUBLE 9.75
		d % 2 ⇒ DOUBLE 0.5
		0.1 + 0.2 = 0.3 ⇒ BOOLEAN true
		price * 1.19 ⇒ DECIMAL(14, 4) 14.6846
		price - 12.345 ⇒ DECIMAL(12, 3) -0.005
		price / 3 ⇒ DECIMAL(21, 13) 4.1133333333333
		-(price - price) ⇒ DECIMAL(11, 2) 0.00
		99999999999999999999999999999999999999 + 1 ⇒ DECIMAL(38, 0) NULL !40: the number is too…
		'a' + ip ⇒ VARCHAR a1.2.3.95
		ts + INTERVAL '1 day' ⇒ TIMESTAMP 2024-02-01T10:15:30.250
		1000 + ts ⇒ TIMESTAMP 2024-01-31T10:15:31.250
		born - INTERVAL '1 hour' ⇒ TIMESTAMP 2024-02-28T23:00:00.000
		ts - (ts - 5) ⇒ BIGINT 5
		ROWTIME - ts ⇒ BIGINT 0
		born - DATE '2024-02-01' ⇒ INT 28
		ts + 999999999999999 ⇒ TIMESTAMP NULL !4: the time is not within the years 1 to 9999
		born + 1 ⇒ 1:6: + does not take DATE and INT; write t + INTERVAL '1 day', t - t, or DATEADD(DAYS, 1, t)
		s * 2 ⇒ 1:3: * takes numbers, not VARCHAR and INT; CAST(… AS DOUBLE) makes a number of a text, and || joins texts
		-s ⇒ 1:1: - takes a number, not VARCHAR; write CAST(s AS DOUBLE)`)
}

// Goal: comparisons and logic have three values, and what cannot be compared says what to write. Method: a table.
func TestComparisons(t *testing.T) {
	newBench(t).check(t, `
		amount > 10.5 AND 11.5 > amount AND amount = 11.0 AND amount <> 11.01 AND price > amount AND i <= price ⇒ BOOLEAN true
		d >= 2.5 AND d < i AND price = 12.340 AND ip < s AND yes > FALSE AND -0e0 = 0e0 ⇒ BOOLEAN true
		nan = nan AND nan > 1e308 ⇒ BOOLEAN true
		ts > '2024-01-31' AND '2024-03-01' > born AND noon = '12:00' AND born > ts AND ts = ROWTIME ⇒ BOOLEAN true
		rowtime > '2024-01-02T10:00:00' AND ROWTIME BETWEEN '2024-01-31' AND '2024-02-01' ⇒ BOOLEAN true
		'2024-02-01' BETWEEN ts AND born ⇒ BOOLEAN true
		a = ARRAY[10.0, NULL, 30] AND m <> MAP('k' := 'v') ⇒ BOOLEAN true
		i = NULL ⇒ BOOLEAN NULL
		ni IS NULL AND i IS NOT NULL AND ni IS DISTINCT FROM 1 AND ni IS NOT DISTINCT FROM NULL AND i IS DISTINCT FROM d ⇒ BOOLEAN true
		ARRAY[nb AND yes, nb AND FALSE, yes AND nb, FALSE AND nb, nb AND nb] ⇒ ARRAY<BOOLEAN> [null,false,null,false,null]
		ARRAY[nb OR yes, nb OR FALSE, yes OR nb, FALSE OR nb, NOT nb] ⇒ ARRAY<BOOLEAN> [true,null,true,null,null]
		i <> 7 AND 1 / (i - 7) > 0 ⇒ BOOLEAN false
		ARRAY[i IN (1, 7), i IN (1, 2), i IN (1, NULL), i IN (NULL, 7), ni IN (1)] ⇒ ARRAY<BOOLEAN> [true,false,null,true,null]
		ARRAY[i IN (7.5), i IN (7.00), price IN (12.341, 12), price IN (12.340), i IN (7e0)] ⇒ ARRAY<BOOLEAN> [false,true,false,true,true]
		i IN (amount - 4) AND born IN ('2024-02-29') AND d * -0e0 IN (0) AND ip NOT IN ('x') ⇒ BOOLEAN true
		ARRAY[i BETWEEN 7 AND 7.5, i BETWEEN ni AND 6, i BETWEEN ni AND 8, i NOT BETWEEN 8 AND 9] ⇒ ARRAY<BOOLEAN> [true,false,null,true]
		CASE WHEN nb THEN 1 WHEN i > 1 THEN 2.5 ELSE 1 / 0 END ⇒ DECIMAL(11, 1) 2.5
		CASE i WHEN NULL THEN 'n' WHEN 7.0 THEN 'seven' END ⇒ VARCHAR seven
		CASE WHEN FALSE THEN 1 END ⇒ INT NULL
		amount > 'x' ⇒ 1:8: BIGINT cannot be compared with VARCHAR; write a number without quotes, or CAST(amount AS VARCHAR)
		s = 5 ⇒ 1:3: VARCHAR cannot be compared with INT; write CAST(s AS DOUBLE), or the number in single quotes
		ts < s ⇒ 1:4: TIMESTAMP cannot be compared with VARCHAR; write CAST(s AS TIMESTAMP)
		ts > 'soon' ⇒ 1:6: 'soon' cannot be read as a TIMESTAMP…
		i IN (1, 'x') ⇒ 1:10: INT cannot be compared with VARCHAR…
		a < a ⇒ 1:3: ARRAY<INT> has no order…
		CASE WHEN yes THEN 1 ELSE s END ⇒ 1:27: the results of CASE need one type, but this is VARCHAR and those before it are INT…
		CASE WHEN i THEN 1 END ⇒ 1:11: WHEN takes a BOOLEAN, not INT…
		x + 1 > 2 AND i ⇒ 1:1: no column x & 1:15: AND takes a BOOLEAN, not INT; write a comparison, such as i IS NOT NULL`)
}

// Goal: CAST converts what it can, and nested values are built and read. Method: a table.
func TestCastsAndNesting(t *testing.T) {
	newBench(t).check(t, `
		CAST('x' AS INT) ⇒ INT NULL !1: it is no number
		' 12 '::int8 ⇒ BIGINT 12
		ARRAY[CAST(-d AS INT), CAST(-price AS INT), CAST(yes AS INT), CAST(amount AS INT)] ⇒ ARRAY<INT> [-2,-12,1,11]
		CAST(ROWTIME AS INT) ⇒ INT NULL !1: the number is too…
		CAST(9.3e18 AS BIGINT) ⇒ BIGINT NULL !1: the number is too…
		CAST(nan AS DECIMAL(5, 2)) ⇒ DECIMAL(5, 2) NULL !1: …
		CAST(1.005e0 AS DECIMAL(5, 2)) ⇒ DECIMAL(5, 2) 1.01
		CAST(price AS DECIMAL(2, 1)) ⇒ DECIMAL(2, 1) NULL !1: the number is too…
		CAST(i AS BOOLEAN) ⇒ BOOLEAN true
		CAST(CAST(-1 AS TIMESTAMP) AS DATE) ⇒ DATE 1969-12-31
		CAST(CAST(-1 AS TIMESTAMP) AS TIME) ⇒ TIME 23:59:59.999
		CAST(ts AS BIGINT) ⇒ BIGINT 1706696130250
		CAST(st AS VARCHAR) ⇒ VARCHAR {"city":"Ulm","geo":{"lat":48.4}}
		CAST(a AS ARRAY<VARCHAR>) ⇒ ARRAY<VARCHAR> ["10",null,"30"]
		CAST(MAP('1' := '2', 'x' := 'y') AS MAP<VARCHAR, INT>) ⇒ MAP<VARCHAR, INT> {"1":2,"x":null} !1: it is no number
		CAST(CAST(st AS STRUCT<zip INT, CITY VARCHAR>) AS VARCHAR) ⇒ VARCHAR {"zip":null,"CITY":"Ulm"}
		CAST(a AS INT) ⇒ 1:1: ARRAY<INT> cannot be cast to INT
		DATE '2023-02-29' ⇒ 1:6: '2023-02-29' cannot be read as a DATE…
		ARRAY[a[1], a[2], a[-1], a[-3], a[0], a[4], a[-4], a[ni]] ⇒ ARRAY<INT> [10,null,30,10,null,null,null,null]
		ARRAY[m['k'], m['v'], m['w']] ⇒ ARRAY<VARCHAR> ["v","w",null]
		st->GEO->lat ⇒ DOUBLE 48.4
		ARRAY[ARRAY[i], ARRAY[d], NULL] ⇒ ARRAY<ARRAY<DOUBLE>> [[7.0],[2.5],null]
		ARRAY[STRUCT(x := 1, y := 'a'), STRUCT(Y := 'b', x := d)][2]->x ⇒ DOUBLE 2.5
		MAP('b' := 1, 'a' := 2, 'b' := i) ⇒ MAP<VARCHAR, INT> {"a":2,"b":7}
		MAP(ns := 1) ⇒ MAP<VARCHAR, INT> NULL !1: a key of the MAP is NULL
		MAP(1 := 1) ⇒ 1:5: the keys of a MAP are VARCHAR, not INT; write CAST(1 AS VARCHAR)
		STRUCT(x := 1, X := 2) ⇒ 1:16: the STRUCT has a field X already…
		st->citty ⇒ 1:5: there is no field citty in st; did you mean city?
		m->k ⇒ 1:2: -> reads a STRUCT, but m is MAP<VARCHAR, VARCHAR>; write ['key']
		st['city'] ⇒ 1:3: […] reads an ARRAY or a MAP, but st is…
		a['x'] ⇒ 1:3: an ARRAY is indexed by a whole number…
		m[1] ⇒ 1:3: the keys of a MAP are VARCHAR…`)
}

// Goal: INSERT VALUES takes what fits its column without loss, and nothing that fails. Method: a table of "value INTO type".
func TestAssign(t *testing.T) {
	b := newBench(t, Func("twice", func(n int64) int64 { return 2 * n }))
	table(t, `
		5 INTO BIGINT ⇒ BIGINT 5
		5.0 INTO INT ⇒ INT 5
		5 INTO DECIMAL(3, 2) ⇒ DECIMAL(3, 2) 5.00
		0.1 INTO DOUBLE ⇒ DOUBLE 0.1
		1e-1 INTO DECIMAL(3, 2) ⇒ DECIMAL(3, 2) 0.10
		NULL INTO DATE ⇒ DATE NULL
		'2024-01-02' INTO DATE ⇒ DATE 2024-01-02
		1000 INTO TIMESTAMP ⇒ TIMESTAMP 1970-01-01T00:00:01.000
		ARRAY['12:00'] INTO ARRAY<TIME> ⇒ ARRAY<TIME> ["12:00:00"]
		twice(4) INTO INT ⇒ INT 8
		UNIX_TIMESTAMP() > 0 INTO BOOLEAN ⇒ BOOLEAN true
		CASE WHEN FALSE THEN 1 / 0 ELSE 2 END INTO INT ⇒ INT 2
		1 + 1 / 0 INTO INT ⇒ 1:7: this cannot be computed: division by zero
		5.5 INTO INT ⇒ 1:1: this DECIMAL(2, 1) does not fit a column of INT: digits would be lost; a CAST allows that
		3000000000 INTO INT ⇒ 1:1: this BIGINT does not fit a column of INT: the number is too large for its type
		ARRAY['x'] INTO ARRAY<DATE> ⇒ 1:1: this ARRAY<VARCHAR> does not fit…
		'5' INTO INT ⇒ 1:1: this is VARCHAR, and its column is INT; write CAST(… AS INT)
		STRUCT(x := 1) INTO STRUCT<y INT> ⇒ 1:1: this is STRUCT<…
		i INTO INT ⇒ 1:1: a constant has to stand here, not a column`, func(written string) string {
		value, into, _ := strings.Cut(written, " INTO ")
		to := b.compile(t, "CAST(NULL AS "+into+")").Type
		v, err := Assign(b.compile(t, value), to)
		if err != nil {
			return err.Error()
		}
		return b.told(to, v)
	})
}

// Goal: Widen takes what Common gives, and never narrows. Method: all pairs of the columns, and a table.
func TestWiden(t *testing.T) {
	b := newBench(t)
	for i, x := range b.columns {
		for _, y := range b.columns {
			common, ok := Common(x.Type, y.Type)
			if back, backOK := Common(y.Type, x.Type); ok != backOK || ok && !back.Equal(common) {
				t.Errorf("%s and %s have %s in common, or %s", x.Type, y.Type, common, back)
			}
			if c, widens := Widen(Column(i, x.Type), common); ok && (!widens || !hasForm(common, c.Eval(b.row))) {
				t.Errorf("%s does not widen to %s", x.Type, common)
			}
		}
	}
	table(t, `
		i TO DECIMAL(12, 2) ⇒ DECIMAL(12, 2) 7.00
		i TO DECIMAL(38, 38) ⇒ DECIMAL(38, 38) NULL !1: the number is too large for its type
		amount TO INT ⇒ refused
		price TO DECIMAL(10, 1) ⇒ refused
		d TO DECIMAL(38, 2) ⇒ refused
		i TO VARCHAR ⇒ refused`, func(written string) string {
		value, to, _ := strings.Cut(written, " TO ")
		c, ok := Widen(b.compile(t, value), b.compile(t, "CAST(NULL AS "+to+")").Type)
		if !ok {
			return "refused"
		}
		return b.told(c.Type, c.Eval(b.row))
	})
}

// Goal: constants are folded unless they fail, are large or may change. Method: look at Constant.
func TestFolding(t *testing.T) {
	b := newBench(t, Func("one", func() int { return 1 }))
	for text, want := range map[string]bool{
		"UPPER('a') || 1 + 2 IN ('A3')": true, "i + 1": false, "1 / 0": false, "one()": false, "UNIX_TIMESTAMP()": false,
		"LPAD('', 100000, 'x')": false,
	} {
		if got := b.compile(t, text).Constant; got != want {
			t.Errorf("%s: constant is %v", text, got)
		}
	}
}

var withoutAllocation = []string{
	"amount > 10.5", "d * 1.5 + i > amount / 2", "price >= 10 AND price < 99.5 AND i < price", "i IN (1, 2, 7.0) OR ip IN ('a', 'b')",
	"CASE WHEN i BETWEEN 1 AND 9 THEN ABS(-amount) ELSE COALESCE(ni, 0) END", "ip LIKE '1.%.95'", "ts - 5 > '2024-01-01'",
	"a[-1] + st->geo->lat", "ROUND(d) + FLOOR(d) + LEN(SUBSTRING(s, 2, 3))", "ROUND(d / 3, 2)", "d > price",
}

// Goal: numbers and conditions cost no allocation. Method: count them.
func TestNoAllocation(t *testing.T) {
	b := newBench(t)
	for _, text := range withoutAllocation {
		c := b.compile(t, text)
		if n := testing.AllocsPerRun(20, func() { c.Eval(b.row) }); n > 0 {
			t.Errorf("%s: %v allocations", text, n)
		}
	}
}

func BenchmarkEval(b *testing.B) {
	scope := newBench(b)
	for _, text := range []string{"amount > 10.5", "d * 1.5 + i > amount / 2", "price * 1.19", "ip LIKE '1.%.95'", "MASK_KEEP_LEFT(ip, 6)"} {
		c := scope.compile(b, text)
		b.Run(text, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				c.Eval(scope.row)
			}
		})
	}
}

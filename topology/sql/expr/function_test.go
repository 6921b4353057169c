package expr

import (
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
	_ "time/tzdata" // where the machine has none
)

// Goal: the functions of numbers and of NULL mean what the manual says; a wrong call says what to write. Method: a table.
func TestNumberFunctions(t *testing.T) {
	newBench(t).check(t, `
		COALESCE(ni, NULL, d, 1 / 0) ⇒ DOUBLE 2.5
		IFNULL(ns, 'none') ⇒ VARCHAR none
		ARRAY[NULLIF(i, 7.0), NULLIF(i, 8), NULLIF(i, NULL)] ⇒ ARRAY<INT> [null,7,7]
		GREATEST(i, ni, price) ⇒ DECIMAL(12, 2) 12.34
		LEAST(s, ip, ns) ⇒ VARCHAR 1.2.3.95
		ARRAY[ABS(-i), ABS(i), ABS(-price), ABS(-d)] ⇒ ARRAY<DOUBLE> [7.0,7.0,12.34,2.5]
		ABS(-2147483647 - 1) ⇒ INT NULL !1: the number is too…
		ARRAY[ROUND(d), ROUND(-d), ROUND(0.49999999999999994e0), ROUND(i), ROUND(1250, -2)] ⇒ ARRAY<BIGINT> [3,-2,0,7,1300]
		ARRAY[ROUND(1.005e0, 2), ROUND(-1.25e0, 1), ROUND(155e0, -1), ROUND(d, 999), ROUND(d, -999)] ⇒ ARRAY<DOUBLE> [1.01,-1.2,160.0,2.5,0.0]
		ROUND(price * 1.19, 2) ⇒ DECIMAL(13, 2) 14.68
		ROUND(price, i - 6) ⇒ DECIMAL(11, 2) 12.30
		ARRAY[ROUND(-1.5), ROUND(9.5), FLOOR(-0.5), CEIL(-0.5), CEIL(9.1), FLOOR(2.0)] ⇒ ARRAY<DECIMAL(2, 0)> [-1,10,-1,0,10,2]
		ARRAY[FLOOR(-d), CEILING(d), CEIL(-d / 5), FLOOR(i)] ⇒ ARRAY<DOUBLE> [-3.0,3.0,0.0,7.0]
		ROUND(nan) ⇒ BIGINT NULL !1: …
		cont(*) ⇒ 1:1: there is no function cont; did you mean count?
		frobnicate(1) ⇒ 1:1: there is no function frobnicate; SHOW FUNCTIONS lists them
		explode(a) ⇒ 1:1: EXPLODE is not there yet…
		1 + sum(i) ⇒ 1:5: SUM is an aggregate…
		abs(DISTINCT i) ⇒ 1:1: DISTINCT and FILTER belong to aggregates…
		abs(1, 2) ⇒ 1:1: ABS does not take 2 arguments; write ABS(number) → as number
		upper(i) ⇒ 1:7: argument 1 of UPPER has to be VARCHAR, not INT; write CAST(i AS VARCHAR)`)
}

// Goal: the functions of text count characters, and mask as acceptance 3 says. Method: a table.
func TestTextFunctions(t *testing.T) {
	newBench(t).check(t, `
		MASK_KEEP_LEFT(ip, 6) ⇒ VARCHAR 1.2.3.nn
		REGEXP_REPLACE(ip, '[0-9]+$', 'NNN') ⇒ VARCHAR 1.2.3.NNN
		ARRAY[MASK(s), MASK_LEFT(s, 3), MASK_RIGHT(s, 3), MASK_KEEP_RIGHT(s, 1)] ⇒ ARRAY<VARCHAR> ["Xxxxx-nn","Xxxße 42","Grüße-nn","Xxxxx-n2"]
		ARRAY[MASK(s, '*', NULL, '1', NULL), MASK_RIGHT(ip, 99), MASK(ns)] ⇒ ARRAY<VARCHAR> ["*rüße 11","n-n-n-nn",null]
		MASK_LEFT(s, -1) ⇒ VARCHAR NULL !1: the number of characters is negative
		UCASE('ü') || LOWER('Ü') || TRIM('  x ') || ns || i ⇒ VARCHAR Üüx7
		CONCAT(raw, NULL, raw) ⇒ BYTES AQIDAQID
		CONCAT(a) ⇒ 1:8: texts are joined, not ARRAY<INT>; write CAST(a AS VARCHAR)
		ARRAY[LEN(s), LENGTH(raw), LEN(ns), LEN(SUBSTRING(raw, 2))] ⇒ ARRAY<INT> [8,3,null,2]
		ARRAY[SUBSTRING(s, 3, 2), SUBSTR(s, -2), SUBSTR(s, 0, 1), SUBSTR(s, -99, 1), SUBSTR(s, 99)] ⇒ ARRAY<VARCHAR> ["üß","42","G","G",""]
		REPLACE(ip, '.', '::') ⇒ VARCHAR 1::2::3::95
		ARRAY[SPLIT('a,,b,', ','), SPLIT('äb', ''), SPLIT('', ',')] ⇒ ARRAY<ARRAY<VARCHAR>> [["a","","b",""],["ä","b"],[""]]
		ARRAY[INSTR(s, 'e'), INSTR(s, 'x'), INSTR(ip, '.', 3, 2), INSTR(ip, '.', -1), INSTR(ip, '.', -4, 2)] ⇒ ARRAY<INT> [5,0,6,6,2]
		ARRAY[LPAD('7', 4, 'äb'), RPAD('7', 2), LPAD(s, 3, 'x'), LPAD(s, -1, 'x')] ⇒ ARRAY<VARCHAR> ["äbä7","7 ","Grü",null]
		s LIKE 'Gr%' AND s LIKE '%42' AND s LIKE 'Gr__e%' AND s ILIKE 'grÜ%' AND ip LIKE '%.%.%' AND s LIKE s ⇒ BOOLEAN true
		s LIKE 'Gr' OR 'a' LIKE 'a%a' OR 'ab' LIKE '_' OR 'ab' LIKE '._' OR 'ab' LIKE 'a!%' ESCAPE '!' ⇒ BOOLEAN false
		'5%_' LIKE '_!%!_' ESCAPE '!' ⇒ BOOLEAN true
		s LIKE 'a!' ESCAPE '!' ⇒ 1:8: 'a!' is no pattern of LIKE: it ends with its escape character; write that twice
		i LIKE 'a' ⇒ 1:1: LIKE takes VARCHAR, not INT; write CAST(i AS VARCHAR)
		ARRAY[REGEXP_EXTRACT('\d+', s), REGEXP_EXTRACT('(\d)(\d)', s, 2), REGEXP_EXTRACT('x', s)] ⇒ ARRAY<VARCHAR> ["42","2",null]
		REGEXP_EXTRACT('x', s, 1) ⇒ VARCHAR NULL !1: the regular expression has no such group
		REGEXP_REPLACE(ip, '(\d)(?P<dot>\.)', '${dot}$10\$') ⇒ VARCHAR .10$.20$.30$95
		REGEXP_REPLACE(ip, 'x', '$1') ⇒ 1:25: '$1' names a group that the regular expression lacks…
		REGEXP_REPLACE(ip, '(', '') ⇒ 1:20: '(' is no regular expression: missing closing )…
		REGEXP_EXTRACT('(abcdefghijklm){1000}', s) ⇒ 1:16: '(abcdefghijklm){1000}' is no regular expression: it has more than…
		REGEXP_EXTRACT(ip || '(', s) ⇒ VARCHAR NULL !19: the text is no regular expression
		EXTRACTJSONFIELD(' {"x": "}\"", "a" : {"b c": [1, {"d": "\u00e4"}]}}', '$.a["b c"][1].d') ⇒ VARCHAR ä
		EXTRACTJSONFIELD('{"a": [1.50, true], "b": 2}', '$.a') ⇒ VARCHAR [1.50, true]
		ARRAY[EXTRACTJSONFIELD('[1,null]', '$[0]'), EXTRACTJSONFIELD('[1,null]', '$[1]')] ⇒ ARRAY<VARCHAR> ["1",null]
		COALESCE(EXTRACTJSONFIELD('{"a":1}', '$.a.b'), EXTRACTJSONFIELD('{}', '$.a'), EXTRACTJSONFIELD('[]', '$[0]')) ⇒ VARCHAR NULL
		EXTRACTJSONFIELD(s, '$.a') ⇒ VARCHAR NULL !1: the text is no JSON
		EXTRACTJSONFIELD(s, 'a') ⇒ 1:21: 'a' is no JSON path: write $.name…
		ARRAY[URL_EXTRACT_HOST('https://me@example.com:8080/a?b'), URL_EXTRACT_HOST('/a')] ⇒ ARRAY<VARCHAR> ["example.com",null]
		URL_EXTRACT_HOST('http://a b/') ⇒ VARCHAR NULL !1: the text is no URL`)
}

// Goal: no expression builds more than MaxResultBytes. Method: each way to inflate, just beyond it.
func TestResultsAreBounded(t *testing.T) {
	b := newBench(t)
	for _, text := range []string{
		"LPAD(s, 9223372036854775807, 'x')", "RPAD(s, 3000000, 'ü')", "# || #", "# + #", "REPLACE(#, 'x', 'xx')", "REPLACE(s, '', #)",
		"REGEXP_REPLACE(s, '', #)", "SPLIT(#, '')", "ARRAY[#, #]", "MAP('a' := #, 'b' := #)", "STRUCT(x := #, y := #)",
		`CAST(ARRAY[REPLACE(#, 'x', '"')] AS VARCHAR)`, "MASK(#, 'ü', 'ü')",
	} {
		c := b.compile(t, strings.ReplaceAll(text, "#", "LPAD(s, 2200000, 'x')"))
		if got := b.told(c.Type, c.Eval(b.row)); !strings.HasSuffix(got, whyLarge) || len(got) > 200 {
			t.Errorf("%s: %.200s", text, got)
		}
	}
}

// Goal: times are written, read and moved as Java's patterns and the calendar say. Method: a table.
func TestTimeFunctions(t *testing.T) {
	newBench(t).check(t, `
		FORMAT_TIMESTAMP(ts, 'yyyy-MM-dd''T''HH:mm:ss.SSSXXX') ⇒ VARCHAR 2024-01-31T10:15:30.250Z
		FORMAT_TIMESTAMP(ROWTIME, 'EEE, d MMMM yy h:mm a X Z VV', 'Asia/Kolkata') ⇒ VARCHAR Wed, 31 January 24 3:45 PM +0530 +0530 Asia/Kolkata
		FORMAT_TIMESTAMP(born, 'EEEE DDD MMM k K S xxx ''o''''clock'' 年', '-01:00') ⇒ VARCHAR Wednesday 059 Feb 23 11 0 -01:00 o'clock 年
		FORMAT_TIMESTAMP(9223372036854775807, 'yyyy') ⇒ VARCHAR NULL !1: the time is not within…
		FORMAT_TIMESTAMP(ts, 'YYYY') ⇒ 1:22: 'YYYY' is no pattern of times: its Y would be the year of the week…
		FORMAT_TIMESTAMP(ts, 'ddTHH') ⇒ 1:22: 'ddTHH' is no pattern of times: T means nothing in it…
		FORMAT_TIMESTAMP(ts, 'yyyy', 'Local') ⇒ 1:30: 'Local' is no time zone…
		FORMAT_TIMESTAMP(ts, 'yyyy', ip) ⇒ VARCHAR NULL !30: the text is no time zone
		PARSE_TIMESTAMP('20240131101530250', 'yyyyMMddHHmmssSSS') ⇒ TIMESTAMP 2024-01-31T10:15:30.250
		PARSE_TIMESTAMP('1 jul 24 12:05 am', 'd MMM yy hh:mm a', 'Europe/Berlin') ⇒ TIMESTAMP 2024-06-30T22:05:00.000
		PARSE_TIMESTAMP('2024-01-31 10:00:00.5-0130', 'yyyy-MM-dd HH:mm[:ss[.SSS]]Z', 'Asia/Tokyo') ⇒ TIMESTAMP 2024-01-31T11:30:00.500
		PARSE_TIMESTAMP('2024-01-31 10:00 Asia/Tokyo', 'yyyy-MM-dd HH:mm[:ss[.SSS]] VV') ⇒ TIMESTAMP 2024-01-31T01:00:00.000
		PARSE_TIMESTAMP('2024 366', 'yyyy D') ⇒ TIMESTAMP 2024-12-31T00:00:00.000
		PARSE_TIMESTAMP('2023 366', 'yyyy D') ⇒ TIMESTAMP NULL !1: the text is no time of this pattern
		PARSE_TIMESTAMP('2023-02-29', 'yyyy-MM-dd') ⇒ TIMESTAMP NULL !1: the text is no time…
		PARSE_TIMESTAMP('2023x', 'yyyy') ⇒ TIMESTAMP NULL !1: the text is no time…
		PARSE_TIMESTAMP(s, 'hh:mm') ⇒ 1:20: 'hh:mm' is no pattern of times: its hours go to 12…
		FROM_UNIXTIME(ROWTIME) = ts AND UNIX_TIMESTAMP(ts) = ROWTIME AND UNIX_TIMESTAMP(DATE '1970-01-02') = 86400000 ⇒ BOOLEAN true
		DATE_TRUNC(hour, ROWTIME) ⇒ TIMESTAMP 2024-01-31T10:00:00.000
		DATE_TRUNC('week', ts) ⇒ TIMESTAMP 2024-01-29T00:00:00.000
		DATE_TRUNC('quarter', born) ⇒ DATE 2024-01-01
		DATE_TRUNC(DAY, -1) ⇒ TIMESTAMP 1969-12-31T00:00:00.000
		DATEADD(MONTHS, 1, ts) ⇒ TIMESTAMP 2024-02-29T10:15:30.250
		DATEADD(YEAR, -1, born) ⇒ DATE 2023-02-28
		TIMESTAMPADD('minutes', i, born) ⇒ TIMESTAMP 2024-02-29T00:07:00.000
		DATEADD(DAYS, 9223372036854775807, born) ⇒ DATE NULL !1: the time is not within…
		DATEADD(MINUTS, 1, ts) ⇒ 1:9: 'MINUTS' is no unit of time; did you mean MINUTE?`)
	parse, err := TimeParser("yyyy-MM-dd HH:mm")
	if err != nil {
		t.Fatal(err)
	}
	if ms, ok := parse("1970-01-01 00:01"); !ok || ms != 60_000 {
		t.Errorf("%d, %v", ms, ok)
	}
	for _, wrong := range []string{"'open", "]", "yyyy-MM-DD"} {
		if _, err := TimeParser(wrong); err == nil {
			t.Errorf("%s is taken", wrong)
		}
	}
}

// Goal: Go functions get and give every type, and one that fails costs only its value. Method: a table.
func TestOwnFunctions(t *testing.T) {
	own := []Function{
		Func("risk", func(amount int64, country string) float64 { return float64(amount) / float64(len(country)) }),
		Func("Later", func(t time.Time, days int, ahead bool) time.Time { return t.AddDate(0, 0, days) }),
		Func("tail", func(b []byte) []byte { return b[3:][:0:0] }),
		Func("flip", func(n *int32) *int32 {
			if n != nil {
				return nil
			}
			return new(int32)
		}),
		Func("refusing", func(s string) (bool, error) { return true, errors.New(s) }),
		Func("at", func(s string, i int) int32 { return int32(s[i]) }),
	}
	if err := Check(own); err != nil {
		t.Fatal(err)
	}
	newBench(t, own...).check(t, `
		RISK(i, 'de') ⇒ DOUBLE 3.5
		risk(ni, 'de') ⇒ DOUBLE NULL
		risk(1, '') ⇒ DOUBLE NULL !1: the result is no finite number
		later(born, 1, yes) ⇒ TIMESTAMP 2024-03-01T00:00:00.000
		LEN(tail(raw)) ⇒ INT 0
		ARRAY[flip(i), flip(ni)] ⇒ ARRAY<INT> [null,0]
		refusing(s) ⇒ BOOLEAN NULL !1: the function returned an error
		at(s, 99) ⇒ INT NULL !1: the function panicked
		risk(d, 'de') ⇒ 1:6: argument 1 of RISK has to be BIGINT, not DOUBLE; write CAST(d AS BIGINT)
		risk(1) ⇒ 1:1: RISK does not take 1 argument; write RISK(BIGINT, VARCHAR) → DOUBLE
		riks(1) ⇒ 1:1: there is no function riks; did you mean risk?`)
	sound := func() int { return 0 }
	for want, own := range map[string][]Function{
		"cannot call it": {Func("a b", sound)}, "built-in": {Func("count", sound)}, "twice": {Func("f", sound), Func("F", sound)},
		"no Go function": {Func("f", nil)}, "variadic": {Func("f", func(...int) int { return 0 })}, "one value": {Func("f", func() {})},
		"parameter 1: uint8": {Func("f", func(byte) int { return 0 })}, "result: error": {Func("f", func() error { return nil })}, "empty": {{}},
	} {
		if err := Check(own); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// Goal: patterns that come from rows are right for each row, whoever else asks. Method: more of them than are kept, from four goroutines.
func TestPatternsOfRows(t *testing.T) {
	b := newBench(t)
	c := b.compile(t, "LEN(REGEXP_EXTRACT('x{' || i || '}', LPAD('', 200, 'x')))")
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() {
			r := append(b.row[:0:0], b.row...)
			for n := range uint64(3 * keptPatterns) {
				if r[0].Num = n; c.Eval(r).Num != n {
					t.Errorf("%d: %v", n, c.Eval(r))
				}
			}
		})
	}
	group.Wait()
}

// Goal: the manual has a row for each function as SHOW FUNCTIONS tells of it, and no other. Method: compare, and once with a row gone.
func TestManualIsComplete(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/sql-functions.md")
	if err != nil {
		t.Fatal(err)
	}
	want := manualRows(functions) + "\n"
	for _, rows := range []string{want, manualRows(aggregates) + "\n"} {
		if !strings.Contains(string(page), "---|\n"+rows) {
			t.Errorf("the manual lacks this table:\n%s", rows)
		}
	}
	if strings.Contains(string(page), "---|\n"+manualRows(functions[1:])) {
		t.Error("a table with a row too many is taken")
	}
	n := len(builtins) + len(addedNamed)
	if list := List([]Function{Func("_zz", func() int { return 0 })}); len(list) != n+1 || list[n].Name != "_zz" {
		t.Errorf("the list: %v", list)
	}
}

func manualRows(all []*builtin) (rows string) {
	for _, f := range all {
		name, other, _ := strings.Cut(f.names, " ")
		if other != "" {
			other = " Also `" + strings.ReplaceAll(other, " ", "`, `") + "`."
		}
		about := strings.NewReplacer("$1", "`$1`", "${name}", "`${name}`", "$.a.b[0]", "`$.a.b[0]`").Replace(f.about)
		rows += "| `" + strings.Join(f.signatures(name), "`, `") + "` | " + about + other + " |\n"
	}
	return rows
}

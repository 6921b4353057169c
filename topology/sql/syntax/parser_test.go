package syntax

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

// shape writes a tree without its positions and its text, and without what is zero.
func shape(v any) string { return shapeOf(reflect.ValueOf(v)) }

func shapeOf(v reflect.Value) string {
	var parts []string
	switch x := v.Interface().(type) {
	case Pos, Written, nil:
		return ""
	case Name:
		return nameText(x)
	case time.Duration:
		return x.String()
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return shapeOf(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, shapeOf(v.Index(i)))
		}
		return "[" + strings.Join(parts, " ") + "]"
	case reflect.Struct:
		for f, part := range v.Fields() {
			if !part.IsZero() {
				if s := shapeOf(part); s != "" {
					parts = append(parts, f.Name+":"+s)
				}
			}
		}
		return v.Type().Name() + "{" + strings.Join(parts, " ") + "}"
	}
	return fmt.Sprint(v.Interface())
}

const (
	allOfT = "Items:[Item{}] From:Relation{Name:t}"
	fraud  = `CREATE STREAM possible_fraud AS SELECT card_number, count(*) FROM authorization_attempts
  WINDOW TUMBLING (SIZE 5 MINUTE) GROUP BY card_number HAVING count(*) > 3`
)

var trees = map[string]string{
	fraud: "Create{Name:possible_fraud As:Select{Items:[Item{Expr:ColumnRef{Name:card_number}} Item{Expr:Call{Name:count}}] " +
		"From:Relation{Name:authorization_attempts} Window:Window{Size:5m0s} GroupBy:[ColumnRef{Name:card_number}] " +
		"Having:Binary{Op:> X:Call{Name:count} Y:Literal{Type:Type{Kind:INT} Value:Value{Num:3 Set:true}}} Limit:-1}}",
	"create or replace table t (key int primary key, from text) with (a='x', b=-1, c=TRUE, d=json)": "Create{Table:true OrReplace:true " +
		"Name:t Columns:[ColumnDefinition{Name:key Type:Type{Kind:INT} Key:true} ColumnDefinition{Name:from Type:Type{Kind:VARCHAR}}] " +
		"With:[Property{Name:a Value:x} Property{Name:b Value:-1} Property{Name:c Value:true} Property{Name:d Value:json}]}",
	"SELECT o.*, a b FROM orders order LEFT JOIN `p-q` AS p WITHIN 1 HOUR GRACE PERIOD 0 SECONDS ON x EMIT FINAL LIMIT 3": "Select{" +
		"Items:[Item{Of:o} Item{Expr:ColumnRef{Name:a} Alias:b}] From:Relation{Name:orders Alias:order} Joins:[Join{Kind:1 " +
		"Right:Relation{Name:`p-q` Alias:p} Within:1h0m0s Grace:0s On:ColumnRef{Name:x}}] Emit:2 Limit:3}",
	"SELECT * FROM t WINDOW HOPPING (SIZE 1 DAY, ADVANCE BY 1.5 HOURS, RETENTION 2 DAYS, GRACE PERIOD 1 SECOND)": "Select{" + allOfT +
		" Window:Window{Size:24h0m0s Advance:1h30m0s Grace:1s Retention:48h0m0s} Limit:-1}",
	"INSERT INTO t (a, b) VALUES (NULL, x), (y)": "Insert{Into:t Columns:[a b] Rows:[[Literal{} ColumnRef{Name:x}] [ColumnRef{Name:y}]]}",
	"EXPLAIN INSERT INTO u SELECT * FROM t":      "Explain{Statement:Insert{Into:u Select:Select{" + allOfT + " Limit:-1}}}",

	"CREATE STREAM IF NOT EXISTS if":        "Create{IfNotExists:true Name:if}",
	"DROP TABLE IF EXISTS t DELETE TOPIC":   "Drop{Table:true IfExists:true DeleteTopic:true Name:t}",
	"TERMINATE ALL":                         "Control{Verb:TERMINATE All:true}",
	"pause all-orders-1":                    "Control{Verb:PAUSE Query:all-orders-1}",
	"EXPLAIN sql-totals-2":                  "Explain{Query:sql-totals-2}",
	"EXPLAIN create":                        "Explain{Query:create}",
	"SET 'auto.offset.reset'='earliest'":    "Set{Key:auto.offset.reset Value:earliest}",
	"UNSET 'k'":                             "Set{Unset:true Key:k}",
	"list queries extended":                 "Show{What:QUERIES Extended:true}",
	"DESCRIBE FUNCTION mask":                "Describe{Name:mask Function:true}",
	"DESCRIBE function EXTENDED":            "Describe{Name:function Extended:true}",
	"PRINT 1a.b-c_d FROM BEGINNING LIMIT 2": "Print{Topic:1a.b-c_d FromBeginning:true Limit:2}",
	"PRINT 'My'":                            "Print{Topic:`My` Limit:-1}",
}

// Goal: each statement becomes its tree and keeps its text. Method: written-out trees; a BOM, CRLF and comments around each.
func TestTrees(t *testing.T) {
	for text, want := range trees {
		all, err := Parse("\ufeff-- a;\r\n ;" + text + " /* ; */;;" + text)
		if err != nil || len(all) != 2 {
			t.Errorf("%s: %d statements, %v", text, len(all), err)
		} else if got := shape(all[0]); got != want || all[0].Span() != (Written{Pos{12, 2, 3}, text}) || all[1].Span().Text != text {
			t.Errorf("%s at %v:\n got %s\nwant %s", text, all[0].Span(), got, want)
		}
	}
}

// Goal: two spellings are one tree. Method: pairs of statements.
func TestTwoSpellings(t *testing.T) {
	const q = "SELECT * FROM t "
	for a, b := range map[string]string{
		"SELECT count() FROM t":                  "SELECT count(*) FROM t",
		q + "WINDOW (SIZE 5 MINUTE)":             q + "WINDOW TUMBLING (SIZE INTERVAL '4 minutes 60s')",
		q + "WHERE a > b - 5 MINUTES":            q + "WHERE a > b - INTERVAL '5' MINUTE",
		q + "FULL JOIN u ON x WITHIN 1 DAY":      q + "FULL OUTER JOIN u WITHIN 24 HOURS ON x",
		"CREATE MATERIALIZED VIEW v AS " + q:     "CREATE TABLE v AS (" + q + ")",
		"CREATE STREAM s (a int8[], b bytea)":    "CREATE STREAM s (a ARRAY<BIGINT>, b BYTES)",
		q + "HAVING h GROUP BY g PARTITION BY p": q + "PARTITION BY p GROUP BY g HAVING h",
		q + "WHERE w WINDOW (SIZE 1 DAY)":        q + "WINDOW (SIZE 1 DAY) WHERE w",
	} {
		all, err := Parse(a + ";" + b)
		if err != nil || shape(all[0]) != shape(all[1]) {
			t.Errorf("%s and %s: %v, %s", a, b, err, shape(all))
		}
	}
}

// refusals has a § where the error is to be marked.
var refusals = map[string]string{
	"CREATE §STREM s": "did you mean STREAM?",
	"§SELCET 1":       "did you mean SELECT?",
	"SELECT * FROM t WINDOW (SIZE 5 §MINUTS)":                "did you mean MINUTES?",
	"SELECT count(* §FROM t":                                 "expected ')' to close the '(' at 1:13",
	"SELECT (a + 1§, b FROM t":                               "expected ')'",
	"SELECT * FROM t WHERE (a§\n\n":                          "expected ')'",
	"SELECT a §FORM t":                                       "did you mean FROM?",
	"SELECT a, §FROM t":                                      "expected an expression",
	"SELECT * FROM t §WERE a":                                "did you mean WHERE?",
	"SELECT * FROM t WHERE a §GRUOP BY a":                    "did you mean GROUP?",
	"SELECT * FROM t §LEFTT JOIN u ON a":                     "did you mean LEFT?",
	"SELECT * FROM t WHERE a = §‘x’":                         "curly quote",
	"SELECT * FROM §my-topic.v1":                             "write `my-topic.v1`",
	"SELECT * FROM §1st":                                     "write `1st`",
	"SELECT * FROM t §SHOW TABLES":                           "a semicolon is missing",
	"SELECT * FROM t WHERE a §WHERE b":                       "WHERE twice",
	"SELECT a / 60 §minutes FROM t":                          "AS minutes",
	"SELECT a < b §< c FROM t":                               "cannot be chained",
	"SELECT §'it''s FROM t":                                  "has no end",
	"SELECT 'gr§\xfcn' FROM t":                               "0xFC is not UTF-8",
	"§\xff\xfeS\x00":                                         "UTF-16",
	"S§\x00E\x00":                                            "UTF-16",
	"§\x00S\x00E":                                            "UTF-16",
	"SELECT * FROM t WHERE a > 5 §MINUTS":                    "did you mean MINUTES?",
	"SELECT §1e999 FROM t":                                   "too large",
	"SELECT * FROM t WINDOW (SIZE §106752 DAYS)":             "too long",
	"SELECT INTERVAL §'106751 days 1 day' FROM t":            "too long",
	"SELECT * FROM t WINDOW (SIZE §1e999999999 DAYS)":        "no amount",
	"SELECT * FROM t WINDOW (§SIZE 0 DAYS)":                  "cannot be 0",
	"SELECT * FROM t §WINDOW HOPPING (SIZE 1 DAY)":           "ADVANCE BY",
	"CREATE STREAM s (a §VARCHR)":                            "did you mean VARCHAR?",
	"CREATE STREAM s (a §DECIMAL(39, 2))":                    "1 to 38 digits",
	"SELECT * FROM t WINDOW §SESSION (1 DAY)":                "a session window is not supported",
	"SELECT f(a, x §=> x) FROM t":                            "a lambda is not supported",
	"SELECT f(a, §(x, y) => x) FROM t":                       "a lambda is not supported",
	"CREATE §TYPE a AS INT":                                  "CREATE TYPE is not supported",
	"CREATE §SINK CONNECTOR c":                               "CONNECTOR is not supported",
	"§WITH x AS (SELECT 1) SELECT 2":                         "WITH x AS (…) is not supported",
	"SELECT * FROM t §RIGHT JOIN u ON a":                     "RIGHT JOIN is not supported",
	"SELECT * FROM §(SELECT * FROM t)":                       "a subquery is not supported",
	"SELECT * FROM t WHERE a IN (§SELECT a FROM u)":          "a subquery is not supported",
	"SELECT * FROM t §ORDER BY a":                            "ORDER BY is not supported",
	"SELECT §DISTINCT a FROM t":                              "SELECT DISTINCT is not supported",
	"SELECT * FROM t §UNION SELECT * FROM u":                 "UNION is not supported",
	"CREATE STREAM s (a §INT" + strings.Repeat("[]", 100):    "types inside each other",
	"SELECT * FROM t WHERE a = 'é' AND\r\n\tb = 'é' §LIMT 1": "did you mean LIMIT?",
}

// Goal: an error names the place and the word to write. Method: statements with one fault each.
func TestRefusals(t *testing.T) {
	for marked, want := range refusals {
		before, behind, _ := strings.Cut(marked, "§")
		at := Pos{len(before), 1 + strings.Count(before, "\n"), 1 + len([]rune(before[strings.LastIndex(before, "\n")+1:]))}
		_, err := Parse(before + behind)
		if found := Errors(err); len(found) != 1 || found[0].Pos != at || !strings.Contains(found[0].Message, want) {
			t.Errorf("%q: %v, want %q at %v", marked, err, want, at)
		}
	}
}

// Goal: limits stand above real use, and hold for every way to be deep. Method: long chains and deep nests.
func TestLimits(t *testing.T) {
	r := strings.Repeat
	for _, text := range []string{"a = 0" + r(" OR a = 1", 1000), "a IN (0" + r(", 1", 10_000) + ")", r("NOT ", MaxDepth-1) + "a"} {
		e, err := ParseExpr(text)
		if err == nil {
			_, err = ParseExpr(Text(e, nil))
		}
		if err != nil {
			t.Errorf("%.20s: %v", text, err)
		}
	}
	const n = 100_000
	for _, text := range []string{
		"a" + r("+1", MaxDepth), "a" + r("->b", n), r("(", n), r("- ", n), r("f(", n), r("CASE ", n), "a::" + r("ARRAY<", n),
		r(" ", MaxText) + "a",
	} {
		if _, err := ParseExpr(text); err == nil || !strings.Contains(err.Error(), "more than") && !strings.Contains(err.Error(), "at most") {
			t.Errorf("%.20s: %v", text, err)
		}
	}
}

// Goal: a prompt knows when a statement is whole. Method: semicolons in and after everything that may hide one.
func TestComplete(t *testing.T) {
	for text, want := range map[string]bool{
		"": false, "a": false, "a;": true, "a; -- b\n": true, "a; b": false, "';": false, "';'": false, "`;": false, "a -- ;": false,
		"a; /* ;": false, "‘a’;": true, "'a\\';": true, "\xff;": true,
	} {
		if Complete(text) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}

package syntax

import (
	"strings"
	"testing"
)

// postgresExpressions maps an expression to a plainer spelling of the same tree.
var postgresExpressions = map[string]string{
	"-a ^ 2 * b ^ c ^ d":                                        "((-a) ^ 2) * ((b ^ c) ^ d)",
	"a | b & c << 1 + 2 = ~d + 1 # e":                           "(((a | b) & c) << (1 + 2)) = ((~(d + 1)) # e)",
	"j -> 'a' ->> 0::int || s->f::text":                         "((j -> 'a') ->> (0::int)) || (((s).f)::text)",
	"a + t AT TIME ZONE 'x' AT TIME ZONE z":                     "a + timezone(z, timezone('x', t))",
	"a @> b IS NOT UNKNOWN OR c NOTNULL":                        "(a @> b) IS NOT NULL OR c IS NOT NULL",
	"a OPERATOR(pg_catalog.*) b + c COLLATE pg_catalog.default": "a * (b + c)",
	"pg_catalog.f(public.t.c, t.c.f, $2, +a, @a)":               "f(public.t.c, (t.c).f, $2, a, abs(a))",
	`E'\t\x41\101\u00e4\ud83d\ude00\'''\q'`:                     "'\tAAä😀''''q'",
	"$a$ $$;' $a$ /* /* */ */":                                  "' $$;'' '",
	"a !~~* b OR a NOT LIKE ALL (c)":                            `NOT a ILIKE b ESCAPE '\' OR a !~~ ALL (c)`,
	"a NOT SIMILAR TO b ESCAPE '!'":                             "NOT a ~ similar_to_escape(b, '!')",
	"a NOT IN ((SELECT 1))":                                     "NOT a = SOME (ARRAY(SELECT 1))",
	"((SELECT 1) LIMIT 1) + ((SELECT 2) + 3)":                   "(((SELECT 1)) FETCH FIRST ROW ONLY) + (((SELECT 2)) + 3)",
	"(a, b) <= ROW(c, d)":                                       "a < c OR a = c AND b <= d",
	"(a, b) IN ((1, 2), (3, 4))":                                "a = 1 AND b = 2 OR a = 3 AND b = 4",
	"a = ANY (b) = c":                                           "(a = ANY (b)) = c",
	"(a, b) IS NOT NULL":                                        "a IS NOT NULL AND b IS NOT NULL",
	"a BETWEEN SYMMETRIC b AND c":                               "a BETWEEN b AND c OR a BETWEEN c AND b",
	"a[:2] || ARRAY[[1], [2]]":                                  "array_slice(a, 1, 2) || ARRAY[ARRAY[1], ARRAY[2]]",
	"extract(YEAR FROM current_date)":                           "extract('year', current_date())",
	"position(a IN substring(b FOR 2))":                         "position(substring(b, 1, 2), a)",
	"trim(LEADING a FROM trim(b))":                              "ltrim(btrim(b), a)",
	"overlay(a PLACING b FROM 1 FOR 2)":                         "overlay(a, b, 1, 2)",
	"make_interval(days => days)":                               "make_interval(0, 0, 0, days, 0, 0, 0)",
	"INTERVAL '5' MINUTE + 2 DAYS + 1e3":                        "'5 minute'::interval + '2 days'::interval + '1e3'::numeric",
	"INTERVAL '1-2' YEAR TO MONTH":                              "'1-2'::interval",
	"timestamp with time zone 'x'":                              "'x'::pg_catalog.timestamptz(6)",
	"a::character varying(3)::smallint[2]":                      "a::varchar(3)::_int2",
	"a::array<array<real>> >> 1":                                "a::float(24)[][] >> 1",
	"f(a, x => g(x.f, (y, z) => y))":                            "f(a, (x) => g(x->f, (y, z) => y))",

	"f(ALL a ORDER BY b DESC) OVER (ROWS 1 PRECEDING)": "f(a ORDER BY b USING >) OVER (ROWS BETWEEN 1 PRECEDING AND CURRENT ROW)",
}

// postgresStatements maps a statement to another spelling of the same tree.
var postgresStatements = map[string]string{
	"TABLE t OFFSET 1 ROW FETCH NEXT 2 ROWS ONLY":                          "(SELECT ALL * FROM ONLY t LIMIT 2 OFFSET 1)",
	"SELECT a / 60 minutes, 1 one UNION SELECT 2":                          "SELECT a / 60 AS minutes, 1 AS one UNION DISTINCT SELECT 2",
	"SELECT FROM a, b JOIN c JOIN d ON x ON y":                             "SELECT FROM a CROSS JOIN (b INNER JOIN (c JOIN d ON x) ON y)",
	"SELECT FROM t GROUP BY (a, b), c":                                     "SELECT FROM t GROUP BY a, b, c",
	"SELECT f() OVER v WINDOW w AS (PARTITION BY a), v AS (w ORDER BY b)":  "SELECT f() OVER (PARTITION BY a ORDER BY b)",
	"SELECT FROM SESSION(TABLE t PARTITION BY a, b, DESCRIPTOR(c), 1 DAY)": "SELECT FROM SESSION(t PARTITION BY (a, b), c, 1 DAY)",
	"SELECT FROM t x FOR SYSTEM_TIME AS OF s.at":                           "SELECT FROM t FOR SYSTEM_TIME AS OF s.at AS x",
	"SET SESSION DateStyle TO ISO, 'MDY'":                                  "SET 'datestyle' = 'iso, MDY'",
	"SET TIME ZONE LOCAL":                                                  "UNSET 'timezone'",
	"COPY t (a) TO STDOUT CSV HEADER":                                      "COPY (SELECT a FROM t) TO STDOUT WITH (format CSV, header)",
	"SHOW TRANSACTION ISOLATION LEVEL":                                     "SHOW transaction_isolation",
	"END WORK":                                                             "COMMIT",

	"SELECT FROM TABLE(HOP(TABLE t, DESCRIPTOR(c), INTERVAL '1' HOUR, SIZE => 1 DAY))": "SELECT FROM HOP(t, c, '1 hour', '1 day')",
	"CREATE TABLE public.t (a INT NOT NULL, b VARCHAR, PRIMARY KEY (a, b))":            "CREATE TABLE t (a INT KEY, b TEXT PRIMARY KEY)",
}

func lastShape(t *testing.T, text string, dialect Dialect) string {
	t.Helper()
	all, err := ParseDialect(text, dialect)
	if err != nil {
		t.Errorf("%s: %v", text, err)
		return text
	}
	return shape(all[len(all)-1])
}

// Goal: PostgreSQL's precedence and special forms. Method: pairs of spellings that must be one tree.
func TestPostgresSpellings(t *testing.T) {
	for prefix, pairs := range map[string]map[string]string{"SELECT ": postgresExpressions, "": postgresStatements} {
		for a, b := range pairs {
			if got, want := lastShape(t, prefix+a, Postgres), lastShape(t, prefix+b, Postgres); got != want {
				t.Errorf("%s:\n got %s\nwant %s", a, got, want)
			}
		}
	}
}

// fullTrees maps statements in the dialect KSQL to a part of the last one's tree.
var fullTrees = map[string]string{
	"TABLE a EXCEPT ALL TABLE b INTERSECT TABLE c": "Name:a}} Right:SetOperation{Op:INTERSECT",
	"WITH RECURSIVE w (a) AS (VALUES (x)) TABLE w": "Columns:[a] Query:Query{Body:ValuesBody{Rows:[[ColumnRef{Name:x}]]}} Recursive:true",
	"SELECT * FROM ((TABLE a) UNION TABLE b) q":    "DerivedTable{Query:Query{Body:SetOperation{Op:UNION Left:Query{",
	"SELECT * FROM ((TABLE a) q NATURAL JOIN b)":   "Alias:Alias{Name:q}} Right:TableRef{Name:b} Natural:true",
	"SELECT * FROM f() WITH ORDINALITY q (a)":      "Ordinality:true Alias:Alias{Name:q Columns:[a]}",
	"SELECT s->*, f(x => x) FROM t":                "Expand:true} Item{Expr:Call{Name:f Args:[Lambda{Parameters:[x] Body:Variable{Name:x}}",
	"SELECT 1 GROUP BY GROUPING SETS (a, ())":      "Call{Name:grouping sets Args:[ColumnRef{Name:a} Construct{Kind:STRUCT}]}",
	"SELECT current_date, INTERVAL '1' MONTH":      "ColumnRef{Name:current_date}} Item{Expr:Cast{",
	"SET dialect = POSTGRES; SELECT current_date":  "Call{Name:current_date}",
	"DROP MATERIALIZED VIEW IF EXISTS v CASCADE":   "DropView{Materialized:true IfExists:true Cascade:true Name:v}",
	"ROLLBACK TO SAVEPOINT s":                      "Verb:ROLLBACK TO Name:s",
	"FETCH FORWARD ALL FROM c":                     "Verb:FETCH Name:c Count:-1",

	"CREATE MATERIALIZED VIEW v AS SELECT localtime":                               "Call{Name:localtime}",
	"CREATE MATERIALIZED VIEW v AS TABLE t; SELECT localtime":                      "ColumnRef{Name:localtime}",
	"SELECT * FROM t WINDOW SESSION (1 SECOND, GRACE PERIOD 2 SECONDS)":            "Window{Size:1s Grace:2s Session:true}",
	"SELECT * FROM a JOIN b WITHIN (1 SECOND, 2 SECONDS) ON x":                     "Before:1s After:2s",
	"CREATE STREAM s (t TIMESTAMP(3), WATERMARK FOR t AS t - INTERVAL '4' SECOND)": "Watermark{Column:t Delay:4s}",
	"DECLARE c NO SCROLL CURSOR WITH HOLD FOR TABLE t":                             "Options:[Property{Name:HOLD Value:true}]",

	"CREATE SINK CONNECTOR IF NOT EXISTS a-b WITH ('c.d' = 1)": "Type:SINK Name:a-b With:[Property{Name:c.d Value:1}] Conditional:true",
	"BEGIN ISOLATION LEVEL READ COMMITTED, READ ONLY":          "Name:ISOLATION Value:read committed} Property{Name:READ ONLY Value:true}",
}

// Goal: the full grammar's statements become their trees, each in the dialect that holds for it. Method: written-out parts of trees.
func TestFullTrees(t *testing.T) {
	for text, want := range fullTrees {
		if got := lastShape(t, text, KSQL); !strings.Contains(got, want) {
			t.Errorf("%s:\n got %s\nwant %s", text, got, want)
		}
	}
}

// postgresRefusals has a § where the error is to be marked, and the SQLSTATE before a part of the message.
var postgresRefusals = map[string]string{
	"WITH w AS (§DELETE FROM t) TABLE w":          "0A000 DELETE",
	"§CREATE INDEX ON t (a)":                      "0A000 CREATE INDEX",
	"SELECT * FROM t §MATCH_RECOGNIZE (a)":        "0A000 MATCH_RECOGNIZE",
	"SELECT * FROM t §FOR UPDATE":                 "0A000 FOR UPDATE",
	"SELECT * FROM t §ASOF JOIN u ON a":           "0A000 ASOF JOIN",
	`SELECT a COLLATE §"de_DE"`:                   "0A000 the collation de_DE",
	"TABLE t FETCH FIRST ROW §WITH TIES":          "0A000 WITH TIES",
	"COPY t FROM §'file'":                         "0A000 COPY from a file",
	"SELECT a::§intger":                           "42704 did you mean INTEGER?",
	"SELECT f() OVER §w":                          "42704 no window w",
	"SELECT 1 WINDOW §w AS (ORDER BY f() OVER w)": "42P20 cannot use a window function",
	"SELECT f() OVER (§ROWS 1 FOLLOWING)":         "42P20 ends before it starts",
	"SELECT §other.f()":                           "3F000 no schema other",
	"SET dialect = §mysql":                        "22023 no dialect mysql",
	"SELECT a §FORM t":                            "42601 did you mean FROM?",
	"SELECT (a, b) §= (1, 2, 3)":                  "42601 a row of 2 values",
	"SELECT §$0":                                  "42601 no parameter $0",
	`SELECT §E'\xff'`:                             "42601 no character",
	"SELECT §$a$ $$":                              "42601 has no end",
}

// Goal: an error has its position and SQLSTATE, and unsupported SQL is named. Method: statements with one fault each.
func TestPostgresRefusals(t *testing.T) {
	for marked, want := range postgresRefusals {
		before, after, _ := strings.Cut(marked, "§")
		code, message, _ := strings.Cut(want, " ")
		_, err := ParseDialect(before+after, Postgres)
		if e := Errors(err); len(e) != 1 || e[0].Pos.Offset != len(before) || e[0].Code != code || !strings.Contains(e[0].Message, message) {
			t.Errorf("%s: %#v, want %s", marked, err, want)
		}
	}
}

// Goal: no error shows a connector's settings. Method: a fault before, in and after a password.
func TestErrorsHideSecrets(t *testing.T) {
	for _, settings := range []string{"WIHT (p = 'hunter2')", "WITH (p 'hunter2')", "WITH (p = hunter2.x)", "WITH (p = 'a')hunter2')"} {
		text := "CREATE SOURCE CONNECTOR c " + settings
		if _, err := ParseDialect(text, KSQL); err == nil || strings.Contains(Marked(text, err), "hunter") {
			t.Errorf("%s: %v", text, err)
		}
	}
	if HasSecrets("SELECT 'CREATE CONNECTOR', connector FROM t") {
		t.Error("a query has secrets")
	}
}

// Goal: limits stand above real use, and hold for every way in which a query can be deep. Method: long chains and deep nests.
func TestQueryLimits(t *testing.T) {
	r := strings.Repeat
	for _, text := range []string{
		"SELECT 1" + r(" UNION ALL SELECT a + 1 FROM t JOIN u ON x, f(a)", 1000), "SELECT FROM t" + r(" JOIN t ON a", 100),
		r("SELECT * FROM (", 64) + "TABLE t" + r(") q", 64), "SELECT (a, b) IN ((0, 0)" + r(", (1, 2)", 10_000) + ")",
		"SELECT 1" + r(", (SELECT a + 1)", 3000),
	} {
		if _, err := ParseDialect(text, Postgres); err != nil {
			t.Errorf("%.40s: %v", text, err)
		}
	}
	const n = 10_000
	for _, text := range []string{
		r("(", n), r("SELECT (", n), r("WITH w AS (", n), "SELECT FROM " + r("(", n), "SELECT FROM " + r("TABLE(", n),
		"SELECT FROM " + r("HOP(", n), "SELECT FROM t" + r(", t", n), "SELECT FROM t" + r(" JOIN t", n), "SELECT ARRAY" + r("[", n),
		"TABLE t" + r(" UNION TABLE t", n), "SELECT " + r("f(x => ", n), "SELECT FROM f(a" + r(" + 1", n) + ")",
		"SELECT 1 GROUP BY " + r("GROUPING SETS (", n), r("SELECT (", 20) + "a" + r(r(" + 1", 200)+")", 20),
		"SELECT " + r("(", 50) + "a" + r(", 1) < (1, 1)", 50), r("SELECT (", 50) + "a" + r(") BETWEEN SYMMETRIC 1 AND 2", 50),
	} {
		if _, err := ParseDialect(text, Postgres); err == nil || Errors(err)[0].Code != tooComplex {
			t.Errorf("%.40s: %v", text, err)
		}
	}
}

// Goal: a prompt knows PostgreSQL's strings. Method: semicolons in and after them.
func TestCompletePostgresStrings(t *testing.T) {
	for text, want := range map[string]bool{"$$;": false, "$$'$$;": true, "$a$ $$;": false, `E'\';`: false, `e'\'';`: true, "$1;": true} {
		if Complete(text) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}
}

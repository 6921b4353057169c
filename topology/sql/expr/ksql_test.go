package expr

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func ksqlBench(t testing.TB) *bench {
	b := newBench(t)
	b.Dialect = syntax.KSQL
	return b
}

// ksqlEvaluate returns the result of an expression for the sample row, or its error.
func (b *bench) ksqlEvaluate(written string) string {
	e, err := syntax.ParseExprDialect(written, b.Dialect)
	if err != nil {
		return err.Error()
	}
	c, err := Bind(e, b.Scope)
	if err != nil {
		return err.Error()
	}
	return b.told(c.Type, c.Eval(b.row))
}

// Goal: no built-in function of ksqlDB is missing. Method: the names in its reference are looked up.
func TestKSQLNames(t *testing.T) {
	for name := range strings.FieldsSeq(`
		ABS ACOS ASIN AS_VALUE ATAN ATAN2 CBRT CEIL COS COSH COT DEGREES ENTRIES EXP FLOOR GENERATE_SERIES GEO_DISTANCE GREATEST LEAST LN LOG
		PI POWER RADIANS RANDOM ROUND SIGN SIN SINH SQRT TAN TANH TRUNC
		ARRAY_CONCAT ARRAY_CONTAINS ARRAY_DISTINCT ARRAY_EXCEPT ARRAY_INTERSECT ARRAY_JOIN ARRAY_LENGTH ARRAY_MAX ARRAY_MIN ARRAY_REMOVE
		ARRAY_SORT ARRAY_UNION AS_MAP ELT FIELD JSON_ARRAY_CONTAINS MAP_KEYS MAP_VALUES MAP_UNION SLICE FILTER REDUCE TRANSFORM
		CHR CONCAT CONCAT_WS ENCODE EXTRACTJSONFIELD FROM_BYTES IS_JSON_STRING JSON_ARRAY_LENGTH JSON_CONCAT JSON_KEYS JSON_RECORDS JSON_ITEMS
		TO_JSON_STRING INITCAP INSTR LCASE LEN LPAD MASK MASK_KEEP_LEFT MASK_KEEP_RIGHT MASK_LEFT MASK_RIGHT REPLACE REGEXP_EXTRACT
		REGEXP_EXTRACT_ALL REGEXP_REPLACE REGEXP_SPLIT_TO_ARRAY RPAD SPLIT SPLIT_TO_MAP SUBSTRING TO_BYTES TRIM UCASE UUID
		BIGINT_FROM_BYTES DOUBLE_FROM_BYTES INT_FROM_BYTES COALESCE IFNULL NULLIF
		CONVERT_TZ DATEADD DATESUB FORMAT_DATE FORMAT_TIME FORMAT_TIMESTAMP FROM_DAYS FROM_UNIXTIME PARSE_DATE PARSE_TIME PARSE_TIMESTAMP
		TIMEADD TIMESUB TIMESTAMPADD TIMESTAMPSUB UNIX_DATE UNIX_TIMESTAMP DATETOSTRING STRINGTODATE STRINGTOTIMESTAMP TIMESTAMPTOSTRING
		URL_DECODE_PARAM URL_ENCODE_PARAM URL_EXTRACT_FRAGMENT URL_EXTRACT_HOST URL_EXTRACT_PARAMETER URL_EXTRACT_PATH URL_EXTRACT_PORT
		URL_EXTRACT_PROTOCOL URL_EXTRACT_QUERY
		AVG COLLECT_LIST COLLECT_SET CORRELATION COUNT COUNT_DISTINCT EARLIEST_BY_OFFSET HISTOGRAM LATEST_BY_OFFSET MAX MIN STDDEV_SAMP
		STDDEV_SAMPLE SUM TOPK TOPKDISTINCT CUBE_EXPLODE EXPLODE`) {
		if (Scope{Dialect: syntax.KSQL}).lookUp(syntax.Name{Text: name}) == nil {
			t.Errorf("there is no %s", name)
		}
	}
}

// Goal: each scalar function has the meaning of ksqlDB's reference. Method: a table of cases.
func TestKSQLFunctions(t *testing.T) {
	cases, err := os.ReadFile("testdata/ksql.txt")
	if err != nil {
		t.Fatal(err)
	}
	table(t, string(cases), ksqlBench(t).ksqlEvaluate)
}

// Goal: ksqlDB's further aggregates are right. Method: a table; states are stored between rows.
func TestKSQLAggregates(t *testing.T) {
	b := ksqlBench(t)
	table(t, `
		topkdistinct(x, 3) OF 2, 5, 5, NULL, 1, 2, 0, 7 ⇒ ARRAY<INT> [7,5,2]
		topk(x, 2) OF 2, 5, 5 ⇒ ARRAY<INT> [5,5]
		topk(x % 10, x, 2) OF 12, 25, NULL, 31, 45 ⇒ ARRAY<STRUCT<sort_col INT, col0 INT>> [{"sort_col":5,"col0":25},{"sort_col":5,"col0":45}]
		topk(x, x, x) OF 1 ⇒ 1:12: how many values TOPK keeps…
		stddev_sample(x) OF 1, 4, 7 ⇒ DOUBLE 3.0
		correlation(x, 5 - x) OF 1, 4, NULL, 7 ⇒ DOUBLE -1.0
	`, func(written string) string {
		return strings.ReplaceAll(b.aggregated(t, written, func(a Aggregate, s row.Row) string { return b.told(a.Type, a.Result(s)) }), "`", "")
	})
}

// Goal: CUBE_EXPLODE returns each combination once, and is bounded. Method: a table, with the rows as an array.
func TestKSQLCube(t *testing.T) {
	b := ksqlBench(t)
	table(t, `
		cube_explode(a) ⇒ ARRAY<ARRAY<INT>> [[null,null,null],[null,null,30],[10,null,null],[10,null,30]]
		cube_explode(nullif(a, a)) ⇒ ARRAY<ARRAY<INT>> []
		cube_explode(generate_series(1, 17)) ⇒ ARRAY<ARRAY<INT>> [] !1: the array has more than 16…
	`, func(written string) string {
		set, err := BindSet(parsed(t, written).(*syntax.Call), b.Scope)
		if err != nil {
			return err.Error()
		}
		var all row.Row
		for next, out := set.Open(b.row), make(row.Row, 1); next(out); {
			all = append(all, out[0])
		}
		return b.told(row.ArrayOf(set.Columns[0].Type), row.Pack(all...))
	})
}

// Goal: no argument makes a function panic. Method: seeded calls of each with arguments of all types, in both dialects.
func TestKSQLRandomArguments(t *testing.T) {
	b, r := ksqlBench(t), rand.New(rand.NewPCG(1, 2))
	arguments := strings.Split(`NULL;NULL;i;-9223372036854775807;0;nan;price;s;ns;'';'[1,{}]';'{"a":[]}';'hex';'UTC';'DAYS';raw;ts;born;`+
		`noon;a;a;m;st;ARRAY[NULL];ARRAY[a];ARRAY[s];yes;x => x;x => NULL;(x, y) => y;(x, y) => x = y;(x, y, z) => x`, ";")
	for _, f := range slices.Concat(lambdaFunctions, ksqlFunctions) {
		for range 400 {
			list := make([]string, len(f.takes)-r.IntN(f.optional+1))
			for i := range list {
				list[i] = arguments[r.IntN(len(arguments))]
			}
			b.Dialect = []syntax.Dialect{syntax.KSQL, syntax.Postgres}[r.IntN(2)]
			written := strings.Fields(f.names)[0] + "(" + strings.Join(list, ", ") + ")"
			if got := b.ksqlEvaluate(written); !utf8.ValidString(got) {
				t.Errorf("%s is %q", written, got)
			}
		}
	}
}

// Goal: the manual lists each function as DESCRIBE FUNCTION does. Method: its rows are made from the catalog.
func TestKSQLManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/sql-functions.md")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(manualRows(slices.Concat(lambdaFunctions, ksqlFunctions))) {
		if !strings.Contains(string(page), line) {
			t.Errorf("the manual lacks: %s", line)
		}
	}
}

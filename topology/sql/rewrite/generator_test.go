package rewrite_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/batch/batchtest"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// newDatabase has the streams s and u and the table t, with the numbers a, b and c and the time at. They have few distinct values, so
// that joins match, and many NULLs.
func newDatabase(r *rand.Rand) *batchtest.Database {
	var sources []source.Source
	for _, name := range []string{"s", "t", "u"} {
		s := source.Source{Name: name, Topic: name, Table: name == "t"}
		for i, kind := range []row.Kind{row.Int, row.BigInt, row.Int, row.Timestamp} {
			column := row.Column{Name: []string{"a", "b", "c", "at"}[i], Type: row.Of(kind)}
			s.Columns = append(s.Columns, source.Column{Column: column, Key: s.Table && i == 0})
		}
		sources = append(sources, s)
	}
	db := batchtest.New(sources...)
	for _, s := range sources {
		for range r.IntN(9) {
			values := make(row.Row, len(s.Columns))
			for i, c := range s.Columns {
				if c.Key || r.IntN(6) > 0 {
					values[i] = row.FromInt(r.Int64N(4))
				}
			}
			db.Insert(s.Name, values)
		}
	}
	return db
}

// grammar has the forms of queries with the columns a, b and c (Q), relations (R), conditions (C) and values (V). The first list of
// each does not recurse. @x and @y are new aliases, and {Cxy} is a condition that sees them besides the enclosing ones.
var grammar = map[byte][2][]string{
	'R': {{"s", "t", "u"}, {"({Q})"}},
	'O': {{"=", "=", "=", "<>", "<", "<=", ">", ">="}},
	'J': {{"JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"}},
	'N': {{"0", "1", "2", "3"}},
	'A': {{"count", "count", "sum", "min", "max"}},
	'K': {{"rank", "dense_rank"}},
	'V': {{"{F}", "{F}", "{F}", "{F}", "{F} + {N}", "coalesce({F}, {N})", "{F} - {F}"}, {
		"({C})::int", "CASE WHEN {C} THEN {V} ELSE {N} END",
		"(SELECT {A}(@x.b) FROM {R} @x WHERE {Cx})", "(SELECT {A}(@x.b + {F}) + {F} FROM {R} @x WHERE @x.a = {F})",
		"(SELECT count(*) FROM {R} @x WHERE {Cx} HAVING count(*) {O} {F})", "(SELECT {Vx} FROM t @x WHERE @x.a = {F})",
		"(SELECT @x.b FROM {R} @x WHERE {Cx} ORDER BY @x.c, 1 LIMIT 1)", "(SELECT {V})",
		"(SELECT count(*) FROM s @x WHERE @x.a = {F} GROUP BY @x.a)",
	}},
	'C': {{"{F} {O} {F}", "{F} = {F}", "{F} {O} {N}", "{F} IS NULL", "{F} IS NOT NULL", "{F} IS NOT DISTINCT FROM {F}", "TRUE"}, {
		"{C} AND {C}", "{C} AND {C}", "({C} OR {C})", "NOT ({C})", "{V} {O} {V}", "{F} BETWEEN {V} AND {V}",
		"EXISTS ({Q})", "NOT EXISTS ({Q})", "{V} IN (SELECT @x.b FROM {R} @x WHERE {Cx})", "{V} NOT IN (SELECT {Vx} FROM {R} @x WHERE {Cx})",
		"{V} {O} ANY (SELECT @x.c FROM {R} @x WHERE {Cx})", "{V} {O} ALL (SELECT @x.c FROM {R} @x WHERE {Cx})",
		"({F}, {F}) NOT IN (SELECT @x.a, @x.b FROM {R} @x WHERE {Cx})",
	}},
	'Q': {{"SELECT {Vx} a, {Vx} b, @x.c FROM {R} @x WHERE {Cx}"}, {
		"SELECT {Vx} a, {N} b, @x.c FROM {R} @x WHERE {Cx}", "SELECT DISTINCT @x.a, @x.b, {Vx} c FROM {R} @x",
		"SELECT @x.a, @y.b, {Vxy} c FROM {R} @x {J} {R} @y ON {Vx} = {Vy} AND {Cxy} WHERE {Cxy}",
		"SELECT @x.a, @y.b, @y.a c FROM {R} @x {J} {R} @y ON @x.a = @y.b AND {Cy} AND {Cx} WHERE {Cxy}",
		"SELECT @x.a, @y.b, @y.c FROM {R} @x, LATERAL (SELECT p.a, q.b, q.c FROM ({Qx}) p {J} {R} q ON p.a = q.c AND q.b {O} @x.b) @y",
		"SELECT @x.a, @y.b, @y.c FROM {R} @x, {R} @y WHERE {Cxy} AND {Cxy}",
		"SELECT @x.a, @y.b, @y.c FROM {R} @x {J} {R} @y ON @x.a = @y.b AND {Cx} AND {Cy} OR {Cxy} AND @y.b = @x.a AND {Cx}",
		"SELECT @x.a, @y.b, @y.c FROM {R} @x {J} {R} @y ON {Cxy} WHERE {Cy} AND @x.a = @y.a OR {Cx} AND (@x.a = @y.a OR @x.a {O} @y.a AND {Cy})",
		"SELECT @x.a, @y.b, @y.c FROM s @x {J} u @y ON @y.at >= @x.at - interval '{N} ms' AND @x.at + interval '{N} ms' {O} @y.at",
		"SELECT @x.a, @y.b, @y.c FROM s @x, u @y WHERE @x.b - @y.b BETWEEN -{N} AND {N} AND @x.b {O} @y.b + 1",
		"SELECT @x.a, @y.b, @y.c FROM {R} @x, LATERAL ({Qx}) @y WHERE {Cxy}",
		"SELECT @x.a, @y.b, @y.c FROM {R} @x LEFT JOIN LATERAL ({Qx}) @y ON {Cxy}",
		"SELECT @x.a, @y.b, @y.c FROM s @x LEFT JOIN t FOR SYSTEM_TIME AS OF @x.at @y ON @x.b = @y.a AND @y.b {O} {N} WHERE {Cxy}",
		"SELECT @x.a, {A}(@x.b + {Vx}) b, count(*) c FROM {R} @x WHERE {Cx} GROUP BY 1",
		"SELECT max(@x.a) a, {A}(@x.b) b, count(*) c FROM {R} @x WHERE {Cx}",
		"SELECT @x.a, @x.b, count(*) c FROM {R} @x GROUP BY ROLLUP (@x.a, @x.b)",
		"SELECT @x.a, max(@x.b) b, count(*) c FROM HOP(s, at, '1 ms', '2 ms') @x WHERE {Cx} GROUP BY 1, @x.window_start",
		"SELECT @x.a, max(@x.b) b, count(*) c FROM SESSION(s, at, '1 ms') @x WHERE {Cx} GROUP BY 1, @x.window_start",
		"SELECT * FROM (SELECT @x.a, @x.b, {K}() OVER (PARTITION BY @x.a ORDER BY {Vx}) c FROM {R} @x) @y WHERE @y.c {O} {N} AND {Cy}",
		"SELECT * FROM (SELECT @x.a, @x.b, row_number() OVER (ORDER BY @x.a, @x.b) c FROM {R} @x) @y WHERE @y.c BETWEEN {N} AND {N}",
		"SELECT @x.a, @x.b, {A}(@x.c) OVER (PARTITION BY @x.a) c FROM {R} @x WHERE {Cx}",
		"SELECT @x.a, @x.b, @x.c FROM {R} @x WHERE {Cx} ORDER BY {Vx} DESC, 1, 2, 3 LIMIT {N} OFFSET {N} / 2",
		"SELECT @x.a, @y.b, @x.c FROM {R} @x, unnest(ARRAY[{Vx}, {N}]) @y(b) WHERE @y.b {O} {Vx} AND {Cx}",
		"SELECT @x.a, @y.b, @y.c FROM {R} @x, LATERAL (VALUES (@x.b, 1), (2, @x.c)) @y(b, c)",
		"({Q}) UNION ALL ({Q})", "({Q}) UNION ({Q})", "({Q}) EXCEPT ({Q})",
		"WITH w@x AS ({Q}) SELECT @x.a, @y.b, @x.a c FROM w@x @x {J} w@x @y ON @x.a = @y.a WHERE {Cxy}",
	}},
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

type generator struct {
	*rand.Rand
	aliases int
}

// expand returns a random form of a symbol. F is a column of a visible relation, most often of an inner one.
func (g *generator) expand(symbol byte, depth int, visible []string) string {
	if symbol == 'F' {
		return fmt.Sprintf("%s.%c", visible[max(g.IntN(len(visible)), g.IntN(len(visible)))], 'a'+g.IntN(3))
	}
	forms := grammar[symbol][0]
	if deep := grammar[symbol][1]; deep != nil && depth > 0 && (symbol == 'Q' || g.IntN(5) < 2) {
		forms = deep
	}
	g.aliases++
	suffix := strconv.Itoa(g.aliases)
	form := strings.NewReplacer("@x", "x"+suffix, "@y", "y"+suffix).Replace(forms[g.IntN(len(forms))])
	return placeholder.ReplaceAllStringFunc(form, func(p string) string {
		seen := slices.Clone(visible)
		for _, alias := range p[2 : len(p)-1] {
			seen = append(seen, string(alias)+suffix)
		}
		return g.expand(p[1], depth-1, seen)
	})
}

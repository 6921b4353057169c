package syntax

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/integration"
)

// asSelect converts a query within the old grammar to the tree that Parse gives it.
func asSelect(q *Query) *Select {
	if q == nil {
		return nil
	}
	b := q.Body.(*SelectBody)
	s := &Select{Items: b.Items, Window: b.Window, Where: b.Where, GroupBy: b.GroupBy, Having: b.Having, Emit: q.Emit, Limit: -1}
	if b.PartitionBy != nil {
		s.PartitionBy = b.PartitionBy[0]
	}
	if q.Limit != nil {
		s.Limit = q.Limit.(*Literal).Value.Int()
	}
	relation := func(item FromItem) Relation { return Relation{item.(*TableRef).Name, item.(*TableRef).Alias.Name} }
	from := b.From
	for j, ok := from.(*JoinedTable); ok; j, ok = from.(*JoinedTable) {
		s.Joins = slices.Insert(s.Joins, 0, Join{Kind: j.Kind, Right: relation(j.Right), Within: j.Before, Grace: j.Grace, On: j.On})
		from = j.Left
	}
	s.From = relation(from)
	return s
}

func asOld(s Statement) Statement {
	switch s := s.(type) {
	case *Query:
		return asSelect(s)
	case *Create:
		s.As, s.Query = asSelect(s.Query), nil
	case *Insert:
		s.Select, s.Query = asSelect(s.Query), nil
	case *Explain:
		s.Statement = asOld(s.Statement)
	}
	return s
}

// newMeaning matches what the dialect KSQL reads in another way: materialized views, SET dialect, and calls of functions that are named
// like a quantifier or VALUES.
var newMeaning = regexp.MustCompile(`(?i)materialized|dialect|\b(any|some|all|values)\s*[(/-]`)

// checkCompatible reports whether Parse accepts the text.
func checkCompatible(t *testing.T, text string) bool {
	t.Helper()
	old, err := Parse(text)
	if err != nil || newMeaning.MatchString(text) {
		return false
	}
	all, err := ParseDialect(text, KSQL)
	for i := range all {
		all[i] = asOld(all[i])
	}
	if err != nil || shape(all) != shape(old) {
		t.Errorf("%s: %v\n got %s\nwant %s", text, err, shape(all), shape(old))
	}
	return true
}

// keywords returns every word in capitals that the parser's source mentions, so that a new one is tested too.
func keywords(t *testing.T) (words []string) {
	files, _ := filepath.Glob("*.go")
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		words = append(words, regexp.MustCompile(`\b[A-Z][A-Z_]*\b`).FindAllString(string(text), -1)...)
	}
	slices.Sort(words)
	return append(slices.Compact(words), "public", "pg_catalog")
}

// Goal: the dialect KSQL accepts all that Parse does, with equal trees. Method: every keyword in every place of a name, then seeded
// mixes of keywords, and seeded expressions.
func TestKSQLAcceptsTheOldGrammar(t *testing.T) {
	integration.Slow(t)
	words, r, accepted := keywords(t), rand.New(rand.NewPCG(5, 6)), 0
	for _, form := range []string{
		"SELECT # #, a # FROM t", "SELECT f(#) #, #.#, a->#, (#), #.* FROM t", "SELECT a::varchar #, a::time #, INTERVAL '1 day' # FROM t",
		"SELECT #(a = 1, b), #((a)), #(NOT a), #(a IN (b)), #(DISTINCT a), #() FROM t", "SELECT trim(#), trim(# - 1), (# ILIKE (a)) FROM t",
		"SELECT * FROM # #", "SELECT * FROM # WINDOW (SIZE 1 DAY)", "SELECT * FROM t # JOIN # ON # = # WHERE (# IN (#))",
		"SELECT * FROM t LIMIT 1 GROUP BY #, #(a) PARTITION BY # HAVING a BETWEEN # AND #", "SELECT CASE # WHEN a THEN f(a) END FROM t",
		"CREATE TABLE # (# INT PRIMARY KEY, # TIME KEY) WITH (# = #)", "INSERT INTO # (#, #) VALUES (#)", "INSERT INTO t (SELECT # FROM u)",
		"DROP TABLE #; DESCRIBE #; DESCRIBE # EXTENDED; EXPLAIN #; PRINT #; PAUSE #; SET 'a' = #", "SHOW #",
	} {
		for _, word := range words {
			mixed := form
			for strings.Contains(mixed, "#") {
				mixed = strings.Replace(mixed, "#", words[r.IntN(len(words))], 1)
			}
			if checkCompatible(t, mixed); checkCompatible(t, strings.ReplaceAll(form, "#", word)) {
				accepted++
			}
		}
	}
	for text := range trees {
		checkCompatible(t, text)
	}
	for range 1000 {
		checkCompatible(t, "SELECT "+Text(mustParse(t, randomExpression(r, 4), ""), nil)+" FROM t")
	}
	if accepted < 10*len(words) {
		t.Errorf("Parse accepts only %d statements with %d keywords", accepted, len(words))
	}
}

func mustParse(t *testing.T, text string, dialect Dialect) Expr {
	t.Helper()
	e, err := newParser(text, dialect).onlyExpression()
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return e
}

func randomFullExpression(r *rand.Rand, depth int) string {
	if depth == 0 {
		return []string{"$1", "SELECT a FROM t", "EXISTS (TABLE t)", "INTERVAL '1' YEAR", randomExpression(r, r.IntN(2))}[min(4, r.IntN(8))]
	}
	forms := strings.Split("§ ^ §;§ * §;§ + §;-§;~§;NOT §;§ = §;§ -> §;§ #>> §;§ # §;§ !~* §;§ IS NULL;§.f;§[§:];§ AT TIME ZONE §;"+
		`§ < ALL (§);§ LIKE ANY (§);§ NOT IN (TABLE t);§::regclass[];§::"char";§::numeric;(§, §) < (§, §);f(§, x => §);§ BETWEEN § AND §;`+
		"f(§ ORDER BY § NULLS FIRST);f() WITHIN GROUP (ORDER BY § DESC);f() OVER (PARTITION BY § ORDER BY § GROUPS § PRECEDING)", ";")
	parts := strings.Split(forms[r.IntN(len(forms))], "§")
	for i := range parts[1:] {
		parts[i] += "(" + randomFullExpression(r, r.IntN(depth)) + ")"
	}
	return strings.Join(parts, "")
}

// Goal: Text parses back to the same tree in the full grammar. Method: seeded expressions with every operand in parentheses.
func TestFullTextParsesBack(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	for range 1500 {
		text := randomFullExpression(r, 4)
		e := mustParse(t, text, KSQL)
		if !strings.EqualFold(shape(e), shape(mustParse(t, Text(e, nil), KSQL))) {
			t.Fatalf("%s became %s", text, Text(e, nil))
		}
	}
}

// FuzzParseDialect. Goal: any text is parsed, or rejected with a SQLSTATE at a place in it; a statement's text is that statement; the
// old grammar keeps its trees. Method: the texts of the other tests, changed at random.
func FuzzParseDialect(f *testing.F) {
	for _, texts := range []map[string]string{trees, refusals, fullTrees, postgresStatements, postgresRefusals} {
		for text := range texts {
			f.Add(strings.Replace(text, "§", "", 1))
		}
	}
	for text := range postgresExpressions {
		f.Add("SELECT " + text + " FROM t")
	}
	f.Fuzz(checkAnyText)
}

func checkAnyText(t *testing.T, text string) {
	checkCompatible(t, text)
	for _, dialect := range []Dialect{KSQL, Postgres} {
		all, err := ParseDialect(text, dialect)
		if e := Errors(err); err != nil && (len(e) != 1 || e[0].Pos.Offset > len(text) || e[0].Pos.Line == 0 || e[0].Code == "") {
			t.Fatalf("%q: %#v", text, err)
		}
		if len(all) > 0 && lastShape(t, all[0].Span().Text, dialect) != shape(all[0]) {
			t.Fatalf("the text of %q is another statement", text)
		}
	}
}

// Goal: as for FuzzParseDialect, with an error at every step of the parser. Method: each prefix of the other tests' texts.
func TestTruncatedStatements(t *testing.T) {
	for i, texts := range []map[string]string{postgresExpressions, fullTrees, postgresStatements} {
		for text := range texts {
			if i == 0 {
				text = "SELECT " + text
			}
			for end := range text {
				checkAnyText(t, text[:end])
			}
		}
	}
}

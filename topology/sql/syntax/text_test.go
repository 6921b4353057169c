package syntax

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"
)

var canonical = map[string]string{
	"(a or (b and (not c = 1)))":         "a OR b AND NOT (c = 1)",
	"(a + (b * -c)) - (d - e) || f":      "a + b * -c - (d - e) || f",
	"a != b is not null":                 "NOT (a <> b IS NULL)",
	"a not between 1 and 2 and b":        "NOT (a BETWEEN 1 AND 2) AND b",
	"-1::text || a[-1]->b":               "-CAST(1 AS VARCHAR) || a[-1]->b",
	"-9223372036854775808 + 00.50 + 1e3": "-9223372036854775808 + 0.50 + 1e+03",
	"a::struct<b array<int>>=date '1'":   "CAST(a AS STRUCT<`b` ARRAY<INT>>) = CAST('1' AS DATE)",
	"count(distinct a) filter(where b)":  "COUNT(DISTINCT a) FILTER (WHERE b)",
	"case end when time then key end":    "CASE end WHEN time THEN key END",
	`"a""b".from ilike 'it''s'`:          "`a\"b`.from ILIKE 'it''s'",
	"substring(a from 1 for 2)":          "SUBSTRING(a, 1, 2)",

	"f(value, size, count, user, order, group, window, limit, left, interval, timestamp, map, cast, filter, größe)": "F(value, size, " +
		"count, user, order, group, window, limit, left, interval, timestamp, map, cast, filter, größe)",
}

// Goal: operators bind as in PostgreSQL, and everyday words are names. Method: expressions with their canonical text.
func TestCanonicalText(t *testing.T) {
	for text, want := range canonical {
		if e, err := ParseExpr(text); err != nil || Text(e, nil) != want {
			t.Errorf("%s: %s, %v; want %s", text, Text(e, nil), err, want)
		}
	}
}

// Goal: Walk and Text see every column in its order, and Walk can be kept out. Method: columns in every place of a node.
func TestWalk(t *testing.T) {
	e, err := ParseExpr("CASE a WHEN -b IN (c) THEN d[e]->X ELSE f(f BETWEEN g AND h, ARRAY[i LIKE j]) FILTER (WHERE k IS NULL) END + z::int")
	if err != nil {
		t.Fatal(err)
	}
	var walked, written string
	Walk(e, func(e Expr) bool {
		if c, ok := e.(*ColumnRef); ok {
			walked += c.Name.Text
		}
		_, cast := e.(*Cast)
		return !cast
	})
	text := Text(e, func(c *ColumnRef) string { written += c.Name.Text; return "#" })
	if walked != "abcdefghijk" || written != walked+"z" || !strings.Contains(text, "#[#]->x") {
		t.Errorf("walked %s, written %s in %s", walked, written, text)
	}
}

func randomExpression(r *rand.Rand, depth int) string {
	forms := strings.Split("a;t.b;`x y`;array;end;1;-1;5.;-0.0;1e-7;3000000000;99999999999999999999;'''';NULL;TRUE;count();2 DAYS", ";")
	if depth > 0 {
		forms = strings.Split("# OR #;# AND #;NOT #;-#;# = #;# < #;# + #;# - #;# * #;# || #;# IS NULL;# IS NOT DISTINCT FROM #;# IN (#, #);"+
			"# NOT BETWEEN # AND #;# LIKE # ESCAPE '!';#[#];#->f;#::text[];f(DISTINCT #) FILTER (WHERE #);CASE # WHEN # THEN # ELSE # END;"+
			"ARRAY[#, #];MAP(# := #, # := #);STRUCT(f := #, `g` := #)", ";")
	}
	parts := strings.Split(forms[r.IntN(len(forms))], "#")
	for i := range parts[1:] {
		parts[i] += "(" + randomExpression(r, r.IntN(depth)) + ")"
	}
	return strings.Join(parts, "")
}

func sameTree(e Expr, text string) bool {
	again, err := ParseExpr(text)
	return err == nil && strings.EqualFold(shape(e), shape(again))
}

// Goal: Text parses back to the same tree. Method: seeded expressions with every operand in parentheses; as a negative control, text
// that has lost a pair.
func TestTextParsesBack(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		text := randomExpression(r, 5)
		if e, err := ParseExpr(text); err != nil || !sameTree(e, Text(e, nil)) {
			t.Fatalf("%s became %s: %v", text, Text(e, nil), err)
		}
	}
	if e, err := ParseExpr("a - (b - c)"); err != nil || sameTree(e, "a - b - c") {
		t.Errorf("lost parentheses are not seen: %v", err)
	}
}

func checkQuoting(t *testing.T, s string) {
	t.Helper()
	all, err := Parse(strings.NewReplacer("#", QuoteName(s), "$", QuoteString(s)).Replace(
		"SELECT #[1] AS #, $ FROM # AS #; TERMINATE #; PRINT #; EXPLAIN #; DESCRIBE # EXTENDED; DROP STREAM #; CREATE STREAM # (# INT)"))
	if err != nil || len(all) != 7 {
		t.Fatalf("%q: %d statements, %v", s, len(all), err)
	}
	q, c := all[0].(*Select), all[6].(*Create)
	for i, got := range []string{
		q.Items[0].Expr.(*Index).X.(*ColumnRef).Name.Text, q.Items[0].Alias.Text, q.Items[1].Expr.(*Literal).Value.Text, q.From.Name.Text,
		q.From.Alias.Text, all[1].(*Control).Query.Text, all[2].(*Print).Topic.Text, all[3].(*Explain).Query.Text,
		all[4].(*Describe).Name.Text, all[5].(*Drop).Name.Text, c.Name.Text, c.Columns[0].Name.Text,
	} {
		if got != s {
			t.Fatalf("%q became %q in place %d", s, got, i)
		}
	}
}

// Goal: a user's text stays text. Method: keywords and seeded mixes of quotes, comments and signs in every place of a name.
func TestQuotingParsesBack(t *testing.T) {
	pieces := append(strings.Fields("` ' \" \\ ; -- /* */ . - 1 a é ſ ‘ \ufeff all array if function extended with primary connector null "+
		"from interval cast left order type"), append([]string{" ", "\n", "\x00"}, verbs...)...)
	r := rand.New(rand.NewPCG(3, 4))
	for range 3000 {
		s := ""
		for range 1 + r.IntN(4) {
			s += pieces[r.IntN(len(pieces))]
		}
		checkQuoting(t, s)
	}
}

// FuzzParse. Goal: any text is parsed or rejected at a place in it, and what is parsed can be written. Method: the texts of the
// other tests, changed at random.
func FuzzParse(f *testing.F) {
	for _, texts := range []map[string]string{trees, refusals, canonical} {
		for text := range texts {
			f.Add(strings.Replace(text, "§", "", 1))
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		Complete(text)
		all, err := Parse(text)
		if found := Errors(err); err != nil && (len(found) != 1 || found[0].Pos.Offset > len(text) || Marked(text, err) == "") {
			t.Fatal(err)
		}
		for _, s := range all {
			if again, err := Parse(s.Span().Text); err != nil || shape(again[0]) != shape(s) {
				t.Fatalf("the text of %q is another statement: %v", s.Span().Text, err)
			}
		}
		if e, err := ParseExpr(text); err == nil && !sameTree(e, Text(e, nil)) {
			t.Fatalf("written as %s", Text(e, nil))
		}
		if text != "" && utf8.ValidString(text) {
			checkQuoting(t, text)
		}
	})
}

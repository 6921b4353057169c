package syntax

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func renameOrders(t testing.TB, text string) string {
	all, err := ParseDialect(text, Postgres)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return ReplaceTables(all[len(all)-1], func(n Name, _ bool) []string {
		if n.Matches("orders") {
			return []string{"eu", "sales"}
		}
		return nil
	})
}

// Goal: a table gets an alias only if the query may use its old or its new name otherwise. Method: a statement for each case.
func TestReplaceTablesKeepsQualifiers(t *testing.T) {
	for text, want := range map[string]string{
		`SELECT 1; CREATE VIEW db.s.orders AS TABLE v`:             `CREATE VIEW eu.sales AS TABLE v`,
		`SELECT orders.id FROM orders`:                             `SELECT orders.id FROM eu.sales AS orders`,
		`SELECT o.orders FROM orders o`:                            `SELECT o.orders FROM eu.sales o`,
		`SELECT (SELECT sales.id FROM orders) FROM t sales`:        `SELECT (SELECT sales.id FROM eu.sales AS orders) FROM t sales`,
		`WITH orders AS (SELECT 1) SELECT 'orders' FROM orders`:    `WITH orders AS (SELECT 1) SELECT 'orders' FROM orders`,
		`INSERT INTO orders SELECT 'é' FROM"orders"WHERE 1 IN (1)`: `INSERT INTO eu.sales SELECT 'é' FROM eu.sales WHERE 1 IN (1)`,
	} {
		if got := renameOrders(t, text); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
		}
	}
}

// Goal: every mention of a table is replaced, however it is spelled and nested, and nothing else. Method: seeded queries are written
// with both names.
func TestReplaceTablesInRandomQueries(t *testing.T) {
	spellings := []string{"orders", "ORDERS", `"orders"`, "public.orders", `db . "s" /* é */ . orders`}
	forms := []string{
		"SELECT (%s) FROM @", "SELECT 1 FROM (%s) d JOIN @ ON true", "SELECT 1 FROM t WHERE EXISTS (%s)", "(%s) UNION SELECT 1 FROM @ x",
		"WITH w AS (%s) SELECT 1 FROM w, @", "SELECT 'é' FROM @ -- orders\n ORDER BY (%s)",
	}
	for seed := range uint64(300) {
		r, marked := rand.New(rand.NewPCG(seed, 0)), "SELECT 1 FROM @"
		for range r.IntN(5) {
			marked = fmt.Sprintf(forms[r.IntN(len(forms))], marked)
		}
		text := marked
		for strings.Contains(text, "@") {
			text = strings.Replace(text, "@", spellings[r.IntN(len(spellings))], 1)
		}
		if got, want := renameOrders(t, text), strings.ReplaceAll(marked, "@", "eu.sales"); got != want {
			t.Fatalf("seed %d: %s\ngot  %s\nwant %s", seed, text, got, want)
		}
	}
}

// Goal: no statement makes the parser or ReplaceTables panic, and one without replacements stays as it is. Method: fuzzing.
func FuzzReplaceTables(f *testing.F) {
	for _, text := range []string{
		"CREATE VIEW a.b.c AS SELECT * FROM orders, (TABLE s.orders) t", "INSERT INTO orders SELECT * FROM orders FOR SYSTEM_TIME AS OF x",
		"ALTER TABLE ONLY a.b ADD CONSTRAINT k PRIMARY KEY (c); COMMENT ON COLUMN a.b.c IS NULL", "DROP SCHEMA IF EXISTS a, b CASCADE",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, _ := ParseDialect(text, Postgres)
		for _, st := range all {
			ReplaceTables(st, func(Name, bool) []string { return []string{"s", "t"} })
			if got := ReplaceTables(st, func(Name, bool) []string { return nil }); got != st.Span().Text {
				t.Errorf("%q has become %q", st.Span().Text, got)
			}
		}
	})
}

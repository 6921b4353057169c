package rewrite_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var accept = flag.Bool("rewrite", false, "write the plans to testdata/plans.txt")

// Goal: each rewrite happens where it should, and only there. Method: queries with their plans or errors in testdata/plans.txt. An entry
// is a comment, then the backend and the query.
func TestPlans(t *testing.T) {
	const path = "testdata/plans.txt"
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	entries := strings.Split(strings.TrimSpace(string(file)), "\n\n")
	for i, want := range entries {
		lines := strings.Split(want, "\n")
		backend, text, _ := strings.Cut(lines[1], ": ")
		prepare, dialect := rewrite.ForDataflow, syntax.Postgres
		switch backend {
		case "batch":
			prepare = rewrite.ForBatch
		case "ksql":
			dialect = syntax.KSQL
		}
		plan, err := prepare(bound(t, text, dialect), expr.Scope{})
		got := fmt.Sprint(err)
		if err == nil {
			got = rel.Explain(plan)
		}
		if entries[i] = strings.Join(append(lines[:2], got), "\n"); entries[i] != want && !*accept {
			t.Errorf("got\n%s\nwant\n%s", entries[i], want)
		}
	}
	if *accept {
		if err := os.WriteFile(path, []byte(strings.Join(entries, "\n\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// Goal: comparisons between other types than whole numbers keep their meaning as join keys, and rare operators keep theirs. Method:
// written queries, evaluated before and after.
func TestRareQueriesKeepRows(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for _, text := range []string{
		"SELECT s.a, u.b FROM s JOIN u ON s.a = u.b * 0.50",
		"SELECT s.a, u.b FROM s JOIN u ON s.a::decimal(38, 0) = (u.b * 0.5)::decimal(38, 37)",
		"SELECT s.a, u.b FROM s FULL JOIN u ON s.a * 0.5 = u.b::float8",
		"SELECT s.a, u.b FROM s JOIN u ON s.at::date = u.at AND s.at::timestamp = u.at",
		"SELECT s.a, u.b FROM s JOIN u ON ARRAY[s.a] = ARRAY[u.c]",
		"SELECT a, '1' IN (SELECT b FROM u), NULL IN (SELECT b FROM u), a * 0.5 > ALL (SELECT b FROM u) FROM s",
		"SELECT (SELECT array_agg(b ORDER BY b) FROM u WHERE u.a = s.a), (SELECT count(DISTINCT b) FROM u WHERE u.a < s.a) FROM s",
		"SELECT (SELECT 'x' FROM t WHERE t.a = s.b), (SELECT NULL), (SELECT v.b FROM t JOIN t v ON v.a = t.c WHERE t.a = s.a) FROM s",
		"SELECT * FROM (SELECT '10' x, NULL::int y, a FROM s) q WHERE x < '9' AND coalesce(y, a) > 0",
		"SELECT * FROM (SELECT a FROM s ORDER BY b, a LIMIT 4) q LIMIT 2",
		"SELECT a, unnest(ARRAY[3, 1, 2]) FROM (SELECT a FROM t ORDER BY b, a) q LIMIT 4",
		"SELECT DISTINCT ON (a) a, b FROM s ORDER BY a, b OFFSET 1",
		"SELECT * FROM (SELECT a FROM t ORDER BY a DESC) q WHERE a IN (SELECT b FROM u) LIMIT 1",
		"SELECT r = r, r - r FROM (SELECT a + random() r FROM t) q WHERE r = r",
		"WITH RECURSIVE w (a, n) AS (SELECT a, 0 FROM t UNION SELECT s.c, n + 1 FROM w, s WHERE s.a = w.a AND n < 3) SELECT a FROM w WHERE n > 1",
	} {
		for range 3 {
			if err := checkRewrites(r, text, syntax.Postgres); err != nil {
				t.Errorf("%s: %v", text, err)
				break
			}
		}
	}
}

// Goal: a large condition is not copied into many inputs. Method: a long IN list above a long UNION ALL.
func TestLargeConditionStaysAboveUnion(t *testing.T) {
	r := strings.Repeat
	text := "SELECT * FROM (TABLE s" + r(" UNION ALL TABLE s", 200) + ") q WHERE a IN (1" + r(", 1", 5000) + ")"
	plan, err := rewrite.ForBatch(bound(t, text, syntax.Postgres), expr.Scope{})
	if err != nil || strings.Count(rel.Explain(plan), "Filter") != 1 {
		t.Errorf("the condition was copied, or %v", err)
	}
}

// Goal: no rewrite multiplies a plan. Method: forms that would double at each of 40 levels are refused or stay small.
func TestPlansStaySmall(t *testing.T) {
	for _, form := range []string{
		"SELECT a + a AS a FROM (#) q WHERE a > 0",
		"SELECT a FROM s WHERE a NOT IN (#)",
		"SELECT (SELECT max(b) FROM u WHERE u.a < q.a) a FROM (#) q",
		"SELECT a FROM s WHERE b = top.b OR a IN (#)",
		"SELECT q.a FROM (#) q JOIN t ON q.a = t.a WHERE t.a = 1",
	} {
		text := "SELECT a FROM s"
		for range 40 {
			text = strings.Replace(form, "#", text, 1)
		}
		plan, err := rewrite.ForDataflow(bound(t, "SELECT q.a FROM t top, LATERAL ("+text+") q", syntax.Postgres), expr.Scope{})
		if err != nil && !hasCode(err, "54001") || err == nil && len(rel.Explain(plan)) > 200_000 {
			t.Errorf("%s: too large, or %v", form, err)
		}
	}
}

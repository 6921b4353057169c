//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: EXPLAIN and CREATE warn of a join without a key, and of no other. Method: queries of both kinds.
func TestKeylessJoinWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(postgres + "CREATE TABLE a (id INT PRIMARY KEY, k INT, x INT); CREATE TABLE b (id INT PRIMARY KEY, k INT, y INT)")
		for from, want := range map[string]int{
			"a, b WHERE x < y":                                      1,
			"a JOIN b ON a.k = b.k OR x = y":                        1,
			"a, b WHERE a.k = b.k AND x = 1 OR b.k = a.k AND y = 2": 0,
			"a WHERE x > (SELECT avg(y) FROM b)":                    0,
			"a, (VALUES (1), (2)) v(n) WHERE x < n":                 0,
		} {
			for _, verb := range []string{"EXPLAIN", "EXPLAIN CREATE MATERIALIZED VIEW v AS"} {
				notes := fmt.Sprint(w.do(verb + " SELECT count(*) AS n FROM " + from).Notes)
				if strings.Count(notes, "has no key") != want {
					t.Errorf("%s %s: notes %s, want %d warnings", verb, from, notes, want)
				}
			}
		}
		w.has(w.do("CREATE MATERIALIZED VIEW v AS SELECT x, y FROM a, b").Notes, "warning: the join of a with b has no key")
	})
}

// Goal: an equation that leaves its OR stays behind the condition that guards it. Method: a row for which it would fail.
func TestSharedEquationKeepsGuard(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(postgres + "CREATE TABLE a (id INT PRIMARY KEY, v TEXT); INSERT INTO a VALUES (1, '2'), (2, 'x')")
		const shared = "a.v ~ '^[0-9]+$' AND a.v::int = b.id"
		w.do("CREATE MATERIALIZED VIEW v AS SELECT b.v FROM a, a b WHERE " + shared + " AND b.v = 'x' OR " + shared + " AND a.id > 5; FLUSH")
		w.equal(w.rows("SELECT v FROM v", `["x"]`).header.Notes, "[]")
	})
}

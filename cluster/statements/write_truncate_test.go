//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: after TRUNCATE of a table without a key its views equal their SELECT. Method: an aggregate, a view of that, a projection and a
// join, through two truncations in a list and a restart.
func TestTruncateWithoutKey(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + `CREATE TABLE seed (k int, n int) WITH (PARTITIONS = 3); CREATE TABLE names (k int PRIMARY KEY, name text);
			CREATE MATERIALIZED VIEW sums AS SELECT k, sum(n) AS n FROM seed GROUP BY k;
			CREATE MATERIALIZED VIEW total AS SELECT count(*) AS c FROM sums;
			CREATE MATERIALIZED VIEW plain AS SELECT n FROM seed;
			CREATE MATERIALIZED VIEW named AS SELECT name, s.n FROM sums s JOIN names USING (k);
			INSERT INTO seed VALUES (1, 1), (2, 2); INSERT INTO seed VALUES (3, 3); INSERT INTO names VALUES (1, 'a'); FLUSH`)
		for n := 7; n < 9; n++ {
			w.do(inPostgres + fmt.Sprintf("TRUNCATE names, seed; INSERT INTO seed VALUES (2, %d); INSERT INTO names VALUES (2, 'b'); FLUSH", n))
			for query, want := range map[string]string{
				"SELECT k, n FROM seed": "[2,%d]", "SELECT k, n FROM sums": "[2,%d]", "SELECT n FROM plain": "[%d]",
				"SELECT name, n FROM named": `["b",%d]`, "SELECT c FROM total": "[1]%.0s",
			} {
				a, err := w.ask(query)
				w.ok(err)
				w.equal(a.rows, strings.NewReplacer("%d", fmt.Sprint(n), "%.0s", "").Replace(want))
			}
			w.ok(w.start())
		}
	})
}

// Goal: TRUNCATE changes nothing if a reader could not follow, or if a topic is not the table's own. Method: each is last in a list.
func TestTruncateIsRefused(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(`CREATE STREAM events (n INT) WITH (PARTITIONS = 1); ` + inPostgres + `CREATE TABLE a (n int); CREATE TABLE b (n int);
			CREATE STREAM copied AS SELECT n FROM b; INSERT INTO a VALUES (1); CREATE VIEW v AS SELECT n FROM a`)
		w.refused("TRUNCATE a, events", fault.InvalidRequest, "has not created its topic")
		w.refused("TRUNCATE a, b", fault.PolicyViolation, "would keep the rows", "only a materialized view")
		w.refused("TRUNCATE a, v", fault.InvalidRequest, "result of its SELECT")
		w.gives("SELECT n FROM a", "[1]")
	})
}

// Goal: the memory limit ends a DELETE without effect, and does not concern TRUNCATE. Method: more rows than it allows.
func TestTruncateInBoundedMemory(t *testing.T) {
	limits := statements.Limits{Limits: transient.Limits{SessionBytes: 1 << 20}}
	withMember(t, cluster.Config{SQL: &statements.Config{Limits: limits}}, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (id text PRIMARY KEY, n int) WITH (PARTITIONS = 3)")
		_, err := w.load("t", 30000, func(int) {})
		w.ok(err)
		w.refused("DELETE FROM t", fault.PolicyViolation, "sql-session-bytes", "nothing is written")
		w.equal(w.do("TRUNCATE t").Rows, "30000")
		w.gives("SELECT id FROM t", "[]")
	})
}

// Goal: TRUNCATE without a key says that consumers are not told, comes last in a list, and does not keep a view from being replaced.
// Method: a view that has to begin anew.
func TestAfterTruncateWithoutKey(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + `CREATE TABLE seed (k int, n int); CREATE TABLE names (k int PRIMARY KEY, name text); INSERT INTO seed VALUES (1, 1);
			CREATE MATERIALIZED VIEW sums AS SELECT k, sum(n) AS n FROM seed GROUP BY k`)
		result := w.do("TRUNCATE seed, names")
		w.has(result.Notes, "consumers of topic seed are not told")
		w.equal(strings.Index(result.Message, "names") < strings.Index(result.Message, "seed"), "true")
		w.do(inPostgres + `INSERT INTO seed VALUES (2, 5);
			CREATE OR REPLACE MATERIALIZED VIEW sums AS SELECT n AS k, sum(k) AS n FROM seed GROUP BY seed.n`)
		w.gives("SELECT k, n FROM sums", "[5,2]")
	})
}

// Goal: a deletion by key removes a record whose value is unreadable, so that a strict read succeeds. Method: each statement, on a key
// with and one without an earlier row. The control is a condition on the value.
func TestDeletionOfUnreadableValues(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (k text PRIMARY KEY, v int) WITH (PARTITIONS = 3)")
		for _, text := range []string{"DELETE FROM t WHERE k IN ('a', 'b', 'c')", "DELETE FROM t WHERE k < 'c'", "DELETE FROM t", "TRUNCATE t"} {
			w.do(inPostgres + "INSERT INTO t VALUES ('a', 1)")
			for _, key := range []string{"a", "b"} {
				w.produce(client.Record{Topic: "t", Key: []byte(key), Value: []byte("junk")})
			}
			w.has(w.do(inPostgres+"DELETE FROM t WHERE k = 'b' AND v IS NULL").Notes, "has not seen 1 unreadable")
			result := w.do(inPostgres + text)
			w.equal(fmt.Sprint(text, result.Rows, result.Notes), text+"2 []")
			w.rows(strictly+"SELECT * FROM t", "[]")
		}
	})
}

// Goal: a key with only an unreadable value does not change which other rows a DELETE removes. Method: it is the greatest key, and each
// statement reads the table a second time. RETURNING leaves it out too.
func TestUnreadableKeyIsHiddenFromSubqueries(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (k text PRIMARY KEY, v int)")
		w.produce(client.Record{Topic: "t", Key: []byte("z"), Value: []byte("junk")})
		for _, text := range []string{
			"DELETE FROM t WHERE k < (SELECT max(k) FROM t)",
			"DELETE FROM t USING t AS u WHERE t.k < u.k",
			"WITH m AS (SELECT max(k) AS top FROM t) DELETE FROM t USING m WHERE k < top",
			"DELETE FROM t WHERE k <> 'b' RETURNING k",
		} {
			w.do(inPostgres + "INSERT INTO t VALUES ('a', 1), ('b', 2)")
			w.has(w.do(inPostgres+text).Notes, "unreadable")
			w.rows("SELECT * FROM t WHERE k IN ('a', 'b')", `["b",2]`)
		}
	})
}

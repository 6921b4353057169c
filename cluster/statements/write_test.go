//go:build node || integration

package statements_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: changing rows needs Read and Write on the table, and Read on what else the statement uses. Method: each is missing once.
func TestPermissionsOfWrites(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		w.do(`CREATE TABLE t (id INT PRIMARY KEY, n INT) WITH (PARTITIONS = 1); CREATE STREAM u (n INT) WITH (PARTITIONS = 1);
			INSERT INTO t VALUES (1, 1); INSERT INTO u VALUES (5)`)
		reader, writer := w.as("reader"), w.as("writer")
		reader.allow("t", access.Read)
		writer.allow("t", access.Write)
		for _, text := range []string{"UPDATE t SET n = 2", "DELETE FROM t", "TRUNCATE t", "INSERT INTO t VALUES (1, 2) ON CONFLICT DO NOTHING"} {
			reader.refused(text, fault.TopicDenied)
			writer.refused(text, fault.TopicDenied)
		}
		const joined = "UPDATE t SET n = t.n + u.n FROM u RETURNING t.n"
		writer.allow("t", access.Read)
		writer.refused(joined, fault.TopicDenied)
		writer.allow("u", access.Read)
		w.equal(writer.do(joined).Returned[0][0].Int(), "6")
	})
}

// Goal: a view in RETURNING does not get round Read. Method: its text has the table's name at the same position as the statement.
func TestReturningNeedsRead(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 42)")
		w.do("CREATE VIEW v AS SELECT * FROM t")
		writer := w.as("writer")
		writer.allow("t", access.Write)
		writer.allow("v", access.Describe)
		for spaces := 1; spaces < 40; spaces++ {
			w.gives("SELECT n FROM t", "[42]") // an index that is up to date is read without a fetch
			writer.refused("INSERT INTO"+strings.Repeat(" ", spaces)+"t VALUES (0, 0) RETURNING (SELECT max(n) FROM v)", fault.TopicDenied)
		}
		w.equal(writer.do("INSERT INTO t VALUES (0, 7) RETURNING n").Returned[0][0].Int(), "7")
	})
}

// Goal: a user who expects PostgreSQL's INSERT … SELECT is told what happens instead, and the advice works. Method: a table with a history.
func TestInsertSelectFromATable(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2); DELETE FROM t WHERE id = 2;
			CREATE TABLE log (id int, n int); CREATE TABLE again (id int, n int); CREATE TABLE copied (id int PRIMARY KEY, n int)`)
		w.has(w.do(inPostgres+"INSERT INTO log SELECT * FROM t").Notes, "also of deleted rows")
		w.equal(strings.Contains(strings.Join(w.do(inPostgres+"INSERT INTO again SELECT * FROM log").Notes, " "), "deleted rows"), "false")
		w.do(inPostgres + "INSERT INTO copied SELECT * FROM t ON CONFLICT DO NOTHING")
		w.gives("SELECT id FROM copied", "[1]")
	})
}

//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: a query reads all of an input that was created again, although that has grown past its old offset, and says so. Method: the
// topic is replaced by a longer one while the query runs, and while it is paused.
func TestQueryReadsRecreatedInputFromItsStart(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("s", 1, `{"n":1}`)
		w.do("CREATE STREAM s (n INT) WITH (KAFKA_TOPIC = 's', VALUE_FORMAT = 'JSON')")
		w.do("CREATE TABLE total AS SELECT 1 AS k, sum(n) AS n FROM s GROUP BY 1")
		w.flushed("SELECT n FROM total", "[1]")
		w.ok(w.m.Client().DeleteTopic(w.ctx, "s"))
		w.topic("s", 1, `{"n":10}`, `{"n":20}`)
		w.gives("SELECT n FROM total", "[31]")
		w.has(w.do("SHOW QUERIES").Queries, "input lost after it was read")
		w.do("PAUSE total")
		w.ok(w.m.Client().DeleteTopic(w.ctx, "s"))
		w.topic("s", 1, `{"n":100}`, `{"n":200}`, `{"n":400}`)
		w.do("RESUME total")
		w.do("FLUSH")
		w.has(w.rows("SELECT n FROM total", "[731]").header.Notes, "input lost after it was read")

		w.do("PAUSE total") // now the old offset is the new end, and FLUSH must not take that for done
		w.ok(w.m.Client().DeleteTopic(w.ctx, "s"))
		w.topic("s", 1, `{"n":1000}`, `{"n":2000}`, `{"n":4000}`)
		w.do("RESUME total")
		w.do("FLUSH")
		w.rows("SELECT n FROM total", "[7731]")
	})
}

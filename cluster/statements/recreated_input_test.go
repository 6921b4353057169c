//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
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

// Goal: a restored input has a new id too, but a query that was paused meanwhile counts none of its records twice. Method: a sum.
func TestQueryKeepsOffsetInRestoredInput(t *testing.T) {
	store := cluster.ObjectStore{Drivers: []objectstore.Driver{new(objectstoretest.Memory).Driver()}}
	withMember(t, cluster.Config{ObjectStore: store, Backup: backup.Config{URL: "mem://backups"}}, func(w world) {
		w.topic("s", 1, `{"n":1}`, `{"n":2}`)
		w.do("CREATE STREAM s (n INT) WITH (KAFKA_TOPIC = 's', VALUE_FORMAT = 'JSON')")
		w.do("CREATE TABLE total AS SELECT 1 AS k, sum(n) AS n FROM s GROUP BY 1")
		w.flushed("SELECT n FROM total", "[3]")
		w.do("PAUSE total")
		_, err := w.m.Backup(w.ctx, backup.Options{})
		w.ok(err)
		w.ok(w.m.Client().DeleteTopic(w.ctx, "s"))
		_, err = w.m.RestoreTopic(w.ctx, backup.TopicOptions{Topic: "s"})
		w.ok(err)
		w.topic("s", 1, `{"n":10}`)
		w.do("RESUME total")
		w.flushed("SELECT n FROM total", "[13]")
	})
}

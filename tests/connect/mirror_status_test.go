//go:build integration

package connect

import (
	"fmt"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/mongoserver"
)

const mirroredRows = 20000

func newMirrorReader(t *testing.T) (viewsPipeline, *statusReader) {
	address := harness.FreeAddress(t)
	p := viewsPipeline{newWorld(t, "--postgres-listen", address).newPipeline(t, postgres, postgres.database(t)), address}
	return p, newStatusReader(p)
}

// checkMirror follows the connector "mirror" from its first load to its deletion. The stream s reads its table, to which add adds a row.
func checkMirror(p viewsPipeline, r *statusReader, add, disturb func()) {
	const read = "SELECT count(*) FROM s"
	await(p.t, func() bool {
		got := r.ask(read)
		if got != "[0]" && got != fmt.Sprint([]int{mirroredRows}) && !strings.Contains(got, "WARNING") {
			p.t.Fatal(got)
		}
		return !strings.Contains(got, "[0]")
	}, "the first rows")
	for n := range 3 {
		add()
		r.gets("FLUSH s", "")
		r.gets(read, fmt.Sprint([]int{mirroredRows + 1 + n}))
	}
	disturb()
	p.call("PUT", "/connectors/mirror/pause", nil)
	p.node.Stop()
	p.start()
	r = newStatusReader(p)
	r.isTold(read, "WARNING", "mirror is paused")
	r.isTold("FLUSH s", "ERROR", "mirror is paused")
	p.call("DELETE", "/connectors/mirror", nil)
	r.isTold(read, "WARNING", "mirror was deleted")
}

// Goal: sql-source reports its first load, a dropped table and its deletion, and FLUSH waits for a poll. Method: tables that two tasks
// discover, and would poll once an hour.
func TestCapturedByPolling(t *testing.T) {
	for _, mode := range []string{"mode=incrementing", "timestamp.column.name=at"} {
		t.Run(mode, func(t *testing.T) {
			p, r := newMirrorReader(t)
			p.from.Exec(t, fmt.Sprintf(`CREATE TABLE t (id serial PRIMARY KEY, at timestamptz DEFAULT now());
				INSERT INTO t (at) SELECT '2020-01-01' FROM generate_series(1, %d);
				CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u DEFAULT VALUES`, mirroredRows))
			source := settings{"name": "mirror", "connector.class": "sql-source", "connection.url": p.from.URL(), "topic.prefix": "db.",
				"table.include.list": "t,u", "tasks.max": "2", "poll.interval.ms": "3600000", "timestamp.delay.interval.ms": "200"}
			const declareU = "CREATE OR REPLACE STREAM u (id int) WITH (KAFKA_TOPIC = 'db.u', PARTITIONS = 1)"
			p.run(declareU)
			p.run("CREATE STREAM s (id int) WITH (KAFKA_TOPIC = 'db.t', PARTITIONS = 1)")
			p.create(t, source.with(mode))
			checkMirror(p, r, func() { p.from.Exec(t, "INSERT INTO t DEFAULT VALUES") }, func() {
				p.from.Exec(t, "DROP TABLE u")
				r.gets("FLUSH", "")
				r.isTold("SELECT count(*) FROM u", "WARNING", "no longer reads the table")
				p.run(declareU)
				r.gets("SELECT count(*) FROM u", "[1]")
			})
		})
	}
}

// Goal: the same for mongodb-source, whose warning about a collection reaches only its readers. Method: it copies a whole database.
func TestCapturedCollections(t *testing.T) {
	db := mongoserver.New(t)
	p, r := newMirrorReader(t)
	insert := func(collection string, n int) {
		if _, err := db.Collection(collection).InsertMany(t.Context(), make([]struct{ N int }, n)); err != nil {
			t.Fatal(err)
		}
	}
	for name, n := range map[string]int{"s": mirroredRows, "u": 1} {
		insert(name, n)
		p.run(fmt.Sprintf("CREATE STREAM %s (op text) WITH (KAFKA_TOPIC = '%s.%[1]s', PARTITIONS = 1)", name, db.Name()))
	}
	p.create(t, settings{"name": "mirror", "connector.class": "mongodb-source", "connection.uri": db.URI, "database": db.Name()})
	checkMirror(p, r, func() { insert("s", 1) }, func() {
		if err := db.RunCommand(t.Context(), bson.M{"drop": "u"}).Err(); err != nil {
			t.Fatal(err)
		}
		r.gets("FLUSH", "")
		r.isTold("SELECT count(*) FROM u", "WARNING", "has been dropped")
		r.gets("SELECT count(*) > 0 FROM s", "[t]")
	})
}

// Goal: readers learn that a table no longer feeds the topic that transforms chose. Method: one of two merged tables is dropped and
// accepted; then the transforms change.
func TestCapturedByPollingWithRoutes(t *testing.T) {
	const (
		create  = "CREATE TABLE %s (id serial PRIMARY KEY); INSERT INTO %[1]s DEFAULT VALUES;"
		declare = "CREATE OR REPLACE STREAM %s (id int) WITH (KAFKA_TOPIC = 'all-%[1]s', PARTITIONS = 1)"
	)
	p, r := newMirrorReader(t)
	for _, table := range []string{"a1", "a2", "b1"} {
		p.from.Exec(t, fmt.Sprintf(create, table))
		p.run(fmt.Sprintf(declare, table[:1]))
	}
	source := settings{"name": "mirror", "connector.class": "sql-source", "connection.url": p.from.URL()}.with(
		`topic.prefix=db. table.include.list=[ab]. mode=incrementing transforms=r transforms.r.type=RegexRouter transforms.r.regex=db.(.).`)
	p.create(t, source.with("transforms.r.replacement=all-$1"))
	r.getsFlushed("SELECT count(*) FROM a", "[2]")
	p.node.Stop()
	p.from.Exec(t, "DROP TABLE a2")
	p.start()
	r = newStatusReader(p)
	r.getsFlushed("SELECT count(*) FROM b", "[1]")
	r.isTold("SELECT count(*) FROM a", "WARNING", "no longer reads the table")
	p.run(fmt.Sprintf(declare, "a"))
	r.gets("SELECT count(*) FROM a", "[2]")

	p.call("PUT", "/connectors/mirror/config", source.with("transforms.r.replacement=new-$1"))
	await(t, func() bool {
		p.from.Exec(t, "INSERT INTO b1 DEFAULT VALUES")
		return strings.Contains(r.ask("SELECT count(*) FROM b"), "no longer reads the table")
	}, "a warning about the former topic")
}

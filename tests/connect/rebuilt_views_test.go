//go:build integration

package connect

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Goal: a view gets no NULL keys from a connector that is late with a new key. Method: it is paused from before the change until after
// CREATE; count all that the view writes.
func TestCapturedViewAwaitsNewKey(t *testing.T) {
	p := newViewsPipeline(t, postgres, migratedTable, "")
	r := newStatusReader(p)
	r.getsFlushed("SELECT count(*) FROM t", "[4]")
	source := "/connectors/" + p.source["name"]
	p.call("PUT", source+"/pause", nil)
	await(t, func() bool { return p.status(p.source["name"]).Connector.State == report.Paused }, "the pause")
	p.from.Exec(t, "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, a)")
	p.run(p.declareAgain())
	r.gets("CREATE MATERIALIZED VIEW v AS SELECT * FROM t", "")
	r.isTold("SHOW QUERIES", "STARTING", "when the connector has caught up", "is paused")
	p.call("PUT", source+"/resume", nil)
	r.getsFlushed("SELECT count(*) FROM v", "[4]")
	p.run("CREATE STREAM written (id int, a int) WITH (KAFKA_TOPIC = 'v', VALUE_FORMAT = 'JSON')")
	r.gets("SELECT count(*), count(a) FROM written", "[4 4]")
}

// Goal: a sink follows a view that keeps its topic, and is named when the view leaves it. Method: a filter upstream, then another key.
func TestCapturedSinkOfRebuiltView(t *testing.T) {
	const plain, view = "CREATE OR REPLACE VIEW chosen AS SELECT * FROM t", "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT "
	p := newViewsPipeline(t, postgres, migratedTable, "")
	r := newStatusReader(p)
	p.run(plain)
	p.run(view + "* FROM chosen")
	p.to.Exec(t, "CREATE TABLE v (id int PRIMARY KEY, a int)")
	p.create(t, p.sink.with("topics.regex=v"))
	for _, filter := range []string{"", " WHERE id > 2", " WHERE id < 4"} {
		p.run(plain + filter)
		r.gets("FLUSH", "")
		want := p.from.Rows(t, "SELECT * FROM t"+filter)
		await(t, func() bool { return rowsDiffer(want, p.to.Rows(t, "SELECT id, a FROM v")) == "" }, "the sink's copy")
	}
	r.isTold(view+"a, count(*) FROM chosen GROUP BY a", "WARNING", "topic v is no longer written", p.sink["name"])
}

//go:build integration

package connect

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Goal: two tables with one name stay apart. Method: the bare name is used while only the table of another schema exists.
func TestCapturedSchemas(t *testing.T) {
	p := newViewsPipeline(t, postgres,
		"CREATE SCHEMA eu; CREATE TABLE eu.sales (id int PRIMARY KEY); INSERT INTO eu.sales VALUES (1), (2)", "")
	r := newStatusReader(p)
	r.gets("FLUSH", "")
	r.gets("SELECT count(*) FROM sales", "[2]")
	r.isTold("SELECT count(*) FROM public.sales", "42P01", "eu.sales")
	p.from.Exec(t, "CREATE TABLE public.sales (id int PRIMARY KEY); INSERT INTO public.sales VALUES (1)")
	p.run("CREATE MATERIALIZED VIEW only_eu AS SELECT id FROM eu.sales EXCEPT SELECT id FROM public.sales")
	r.gets("FLUSH", "")
	r.gets("SELECT count(*) FROM public.sales", "[1]")
	r.gets("SELECT * FROM only_eu", "[2]")
	r.isTold("SELECT count(*) FROM sales", "WARNING", "ambiguous", "[2]")
	r.gets("SELECT table_schema FROM information_schema.tables WHERE table_name = 'sales' ORDER BY 1", "[eu] [public]")
	p.create(t, p.source.with("name=second topic.prefix=second slot.name=second_"+p.from.Name+" publication.name=second"))
	r.gets("FLUSH", "")
	r.isTold("SELECT count(*) FROM eu.sales", "WARNING", "second.eu.sales")
	r.gets(`SELECT count(*) FROM "second.eu.sales"`, "[2]")
}

// Goal: the schema of a MySQL table is its database. Method: a view by the qualified name, and a new key under it.
func TestCapturedSchemasOfMySQL(t *testing.T) {
	p := newViewsPipeline(t, mariadb, "CREATE TABLE sales (id int PRIMARY KEY, n int NOT NULL); INSERT INTO sales VALUES (1, 1)", "")
	r := newStatusReader(p)
	p.run("CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM " + p.from.Name + ".sales")
	r.gets("FLUSH", "")
	r.gets("SELECT * FROM public.sales", "[1 1]")
	p.from.Exec(t, "ALTER TABLE sales DROP PRIMARY KEY, ADD PRIMARY KEY (id, n); INSERT INTO sales VALUES (1, 2)")
	r.gets("FLUSH", "")
	r.gets("SELECT * FROM counted", "[2]")
}

// Goal: declarations, views and a sink follow a changed table. Method: a new column, enum label, type and key, with kills during the
// rebuilds; the database has the same views.
func TestCapturedViewsFollowTable(t *testing.T) {
	p := newViewsPipeline(t, postgres, `CREATE TYPE level AS ENUM ('low', 'high');
		CREATE TABLE tickets (id int PRIMARY KEY, team int NOT NULL, l level, cost int);
		INSERT INTO tickets SELECT i, i % 3, (ARRAY['low', 'high'])[1 + i % 2]::level, i FROM generate_series(1, 20) i`, "")
	const urgent = "SELECT id, team, cost FROM tickets WHERE l > 'low'"
	const teams = "SELECT team, count(*) AS n, sum(cost)::bigint AS cost FROM urgent GROUP BY team"
	p.run("CREATE MATERIALIZED VIEW urgent AS " + urgent)
	p.run("CREATE MATERIALIZED VIEW teams AS " + teams)
	p.run("CREATE VIEW labeled AS SELECT *, 'x' AS tag FROM tickets")
	p.run("CREATE TABLE listed (id int PRIMARY KEY, cost int) WITH (KAFKA_TOPIC = '" + p.to.Name + ".public.tickets', FORMAT = 'DEBEZIUM')")
	p.create(t, p.sink.with("topics.regex=teams"))
	check := func() {
		t.Helper()
		r, want := newStatusReader(p), p.from.Rows(t, "WITH urgent AS ("+urgent+") "+teams)
		r.gets("FLUSH", "")
		r.gets("SELECT count(*) > 0 FROM teams", "[t]")
		if diff := rowsDiffer(want, p.run("SELECT * FROM teams")); diff != "" {
			t.Fatal(diff)
		}
	}
	killDuringRebuild := func() {
		r := newStatusReader(p)
		r.ask("SET statement_timeout = 300")
		r.ask("FLUSH")
		p.node.Kill()
		p.start()
	}
	check()
	p.from.Exec(t, "ALTER TABLE tickets ADD note text; UPDATE tickets SET note = 'n' WHERE id = 1")
	check()
	newStatusReader(p).gets("SELECT note, tag FROM labeled WHERE id = 1", "[n x]")
	newStatusReader(p).isTold("SHOW QUERIES", "VIEW_URGENT_1")

	p.from.Exec(t, "ALTER TYPE level ADD VALUE 'medium' BEFORE 'high'")
	p.from.Exec(t, "UPDATE tickets SET l = 'medium' WHERE id < 5")
	killDuringRebuild()
	check()
	p.from.Exec(t, "ALTER TABLE tickets ALTER cost TYPE bigint; UPDATE tickets SET cost = 5000000000 WHERE id = 1")
	p.snapshot(report.Snapshot{Table: "tickets"})
	check()
	newStatusReader(p).isTold("SELECT count(*) FROM listed", "WARNING", "new type of column cost")
	p.from.Exec(t, `ALTER TABLE tickets DROP CONSTRAINT tickets_pkey, ADD PRIMARY KEY (id, team);
		INSERT INTO tickets VALUES (1, 7, 'high', 1); DELETE FROM tickets WHERE team = 0`)
	killDuringRebuild()
	check()
	newStatusReader(p).isTold("SELECT count(*) FROM listed", "WARNING", "has the key (id)")
	want := p.run("SELECT * FROM teams")
	await(t, func() bool { return rowsDiffer(want, p.to.Rows(t, "SELECT team, n, cost FROM teams")) == "" }, "the sink's copy")
	if said := newStatusReader(p).ask("SHOW QUERIES"); !strings.Contains(said, "topic urgent is no longer written") {
		t.Error(said)
	}
}

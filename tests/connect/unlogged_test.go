//go:build integration

package connect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/servers"
)

// unloggedCase changes the table @, which has the columns id and a. The connector reads the catalog between first and then.
type unloggedCase struct {
	first, then string
	says        string // "": no warning
}

var unloggedEverywhere = []unloggedCase{
	{"ALTER TABLE @ DROP a", "ALTER TABLE @ ADD a int", `column "a"`},
	{"", "ALTER TABLE @ DROP a, ADD a int", `column "a"`},
	{"ALTER TABLE @ ADD b int; UPDATE @ SET b = 1; ALTER TABLE @ DROP b", "ALTER TABLE @ ADD b int", `column "b"`},
	{"", "ALTER TABLE @ ADD b int; UPDATE @ SET b = 1; ALTER TABLE @ DROP b; ALTER TABLE @ ADD b int", `column "b"`},
	{"ALTER TABLE @ DROP a", "ALTER TABLE @ ADD b int; UPDATE @ SET b = 1 WHERE id = 1", ""},
	{"", "TRUNCATE @; INSERT INTO @ VALUES (4, 4)", ""},
}

const swapColumns = "ALTER TABLE @ RENAME a TO c; ALTER TABLE @ RENAME b TO a; ALTER TABLE @ RENAME c TO b;"

var unloggedInPostgres = []unloggedCase{
	{"", "ALTER TABLE @ SET UNLOGGED; DELETE FROM @ WHERE id = 1; ALTER TABLE @ SET LOGGED", "unlogged"},
	{"", "VACUUM FULL @", ""},
	{"", "BEGIN; TRUNCATE @; COMMIT; ALTER TABLE @ SET UNLOGGED; INSERT INTO @ VALUES (7, 7); ALTER TABLE @ SET LOGGED", "unlogged"},
	{"", "ALTER TABLE @ RENAME a TO b; UPDATE @ SET b = 7; ALTER TABLE @ RENAME b TO a", `column "a"`},
	{"ALTER TABLE @ ADD b int", swapColumns + "UPDATE @ SET b = 7;" + swapColumns, `column "a"`},
}

var unloggedInMySQL = []unloggedCase{
	{"", "SET sql_mode = ''; ALTER TABLE @ MODIFY a int NOT NULL; SET sql_mode = DEFAULT", "sql_mode"},
	{"", "SET sql_mode = ''; ALTER TABLE @ CHANGE a a tinyint; SET sql_mode = DEFAULT", "sql_mode"},
	{"", "ALTER TABLE @ MODIFY a float; ALTER TABLE @ MODIFY a int", "another type"},
	{"", "ALTER TABLE @ MODIFY a int AUTO_INCREMENT UNIQUE", "computed"},
	{"", "ALTER TABLE @ MODIFY a bigint", ""},
	{"ALTER TABLE @ ADD e enum('a','c'); UPDATE @ SET e = 'c'", "ALTER TABLE @ MODIFY e enum('a','b','c')", ""},
}

// Goal: DDL that changes values without logging them warns the table's readers until a snapshot, and harmless DDL does not. Method:
// a table for each case; the connector is paused during the second step, so it sees only its outcome in the catalog.
func TestCapturedUnloggedValues(t *testing.T) {
	for _, s := range onAll {
		t.Run(s.name, func(t *testing.T) {
			cases, setup, more := append(unloggedInMySQL, unloggedEverywhere...), plainTable, "table.poll.interval.ms=3600000"
			if s.postgres {
				cases = append(unloggedInPostgres, unloggedEverywhere...)
				setup, more = setup+"; CREATE PUBLICATION whole FOR ALL TABLES", more+" publication.name=whole"
			}
			p := newViewsPipeline(t, s, setup, more)
			each := func(step func(unloggedCase) string) {
				for i, c := range cases {
					if sql := step(c); sql != "" {
						p.from.Exec(t, strings.ReplaceAll(sql, "@", fmt.Sprint("t", i)))
					}
				}
			}
			each(func(unloggedCase) string {
				return "CREATE TABLE @ (id int PRIMARY KEY, a int); INSERT INTO @ VALUES (1, 1), (2, 123456789), (3, NULL)"
			})
			p.run("FLUSH")
			each(func(c unloggedCase) string { return c.first })
			p.run("FLUSH")
			p.setState("pause", report.Paused)
			each(func(c unloggedCase) string { return c.then })
			p.setState("resume", report.Running)
			p.run("FLUSH")
			for i, c := range cases {
				if said := p.tableWarnings(fmt.Sprint("t", i)); !strings.Contains(said, c.says) || c.says == "" && said != "" {
					t.Errorf("%v: the reader gets %q", c, said)
				}
			}
			for i, c := range cases {
				if c.says != "" {
					p.snapshot(report.Snapshot{Table: fmt.Sprint("t", i)})
				}
			}
			p.run("FLUSH")
			for i := range cases {
				p.checkTable(fmt.Sprint("t", i))
			}
		})
	}
}

func (p viewsPipeline) setState(verb string, state report.State) {
	p.t.Helper()
	p.call("PUT", "/connectors/"+p.source["name"]+"/"+verb, nil)
	await(p.t, func() bool {
		tasks := p.status(p.source["name"]).Tasks
		return len(tasks) > 0 && tasks[0].State == state
	}, "the new state")
}

// checkTable requires that a table has the database's rows, and no warning.
func (p viewsPipeline) checkTable(name string) {
	p.t.Helper()
	query := "SELECT * FROM " + name
	if wrong := rowsDiffer(p.from.Rows(p.t, query), p.run(query)) + p.tableWarnings(name); wrong != "" {
		p.t.Errorf("%s: %s", name, wrong)
	}
}

// Goal: MySQL's generated columns have their values, or a warning. Method: changes of rows, and then of an expression.
func TestCapturedUnloggedExpressions(t *testing.T) {
	p := newViewsPipeline(t, mariadb, `CREATE TABLE t (id int PRIMARY KEY, a int, b int, v int AS (a + 1), s int AS (a + 2) STORED);
		INSERT INTO t (id, a) VALUES (1, 1), (2, 2), (3, 3)`, "")
	p.run("FLUSH")
	p.from.Exec(t, "UPDATE t SET a = 7 WHERE id = 1; UPDATE t SET b = 7 WHERE id = 2; INSERT INTO t (id, a) VALUES (4, 4)")
	p.run("FLUSH")
	p.checkTable("t")
	p.from.Exec(t, "ALTER TABLE t MODIFY s int AS (a + 3) STORED")
	p.run("FLUSH")
	newStatusReader(p).isTold("SELECT s FROM t", "WARNING", "computed")
}

// Goal: readers learn of rows and columns that PostgreSQL's log leaves out. Method: a table for each cause, and then the remedies.
func TestCapturedUnloggedRows(t *testing.T) {
	p := newViewsPipeline(t, postgres, `CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE filtered (id int PRIMARY KEY);
		CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE UNLOGGED TABLE leaf PARTITION OF parted DEFAULT;
		CREATE TABLE computed (id int PRIMARY KEY, g int GENERATED ALWAYS AS (id * 2) STORED);
		INSERT INTO computed VALUES (1); INSERT INTO filtered VALUES (1), (2);
		CREATE PUBLICATION listed FOR TABLE parent, parted, computed, filtered WHERE (id > 1) WITH (publish_via_partition_root)`,
		"publication.name=listed")
	r := newStatusReader(p)
	change := func(sql string) {
		p.from.Exec(t, sql)
		p.run("FLUSH")
	}
	p.run("FLUSH")
	r.gets("SELECT id, count(*) FROM computed GROUP BY id", "[1 1]")
	for _, text := range []string{"TABLE computed", "SELECT c.* FROM computed c", "CREATE MATERIALIZED VIEW v AS SELECT * FROM computed"} {
		r.isTold(text, "WARNING", "generated", "(g)")
	}
	change(`CREATE TABLE child () INHERITS (parent); INSERT INTO child VALUES (1); INSERT INTO parted VALUES (1);
		ALTER TABLE computed ALTER g DROP EXPRESSION`)
	for table, says := range map[string]string{"parent": "inherit", "filtered": "row filter", "parted": "unlogged", "computed": `"g"`} {
		r.isTold("SELECT id FROM "+table, "WARNING", says)
	}
	p.snapshot(report.Snapshot{Table: "parent", Dismiss: true})
	p.snapshot(report.Snapshot{Table: "computed"})
	change("ALTER TABLE leaf SET LOGGED; ALTER PUBLICATION listed SET TABLE ONLY parent, parted, computed, filtered")
	r.gets("SELECT count(*) FROM parent", "[0]")
	r.isTold("SELECT id FROM parted", "WARNING", "rewritten")
	p.checkTable("computed")
	p.checkTable("filtered")
	change("ALTER PUBLICATION listed SET (publish = 'insert'); DELETE FROM filtered")
	change("ALTER PUBLICATION listed SET (publish = 'insert, update, delete, truncate')")
	r.isTold("SELECT id FROM filtered", "WARNING", "left out")
}

// Goal: readers are warned while message.key.columns may merge rows. Method: a constraint is added.
func TestCapturedKeyNotUnique(t *testing.T) {
	for _, s := range onAll {
		t.Run(s.name, func(t *testing.T) {
			p := newViewsPipeline(t, s, "CREATE TABLE t (id int PRIMARY KEY, a int NOT NULL, b int NOT NULL, c int UNIQUE)",
				`message.key.columns=.*\.t:a,b,c`)
			p.run("FLUSH")
			newStatusReader(p).isTold("SELECT id FROM t", "WARNING", "replace each other")
			p.from.Exec(t, "ALTER TABLE t ADD UNIQUE (b, a)")
			p.run("FLUSH")
			p.checkTable("t")
		})
	}
}

// Goal: the warning about a dead letter survives a crash, and stays cleared. Method: a kill before the offsets are due to be stored.
func TestCapturedDeadLetterBeforeKill(t *testing.T) {
	p := newViewsPipeline(t, postgres, plainTable+";"+twoRows, `errors.tolerance=all message.key.columns=.*\.t:id,v`)
	p.run("FLUSH")
	for id := range 2 {
		p.from.Exec(t, fmt.Sprint("DELETE FROM t WHERE id = ", id+1)) // the log lacks v
		p.run("FLUSH")
		p.node.Kill()
		p.start()
		p.run("FLUSH")
		newStatusReader(p).isTold("SELECT id FROM t", "WARNING", "dead letters")
		p.snapshot(report.Snapshot{Table: "t", Truncate: true})
		p.run("FLUSH")
		p.setState("pause", report.Paused)
		p.setState("resume", report.Running)
		p.run("FLUSH")
		p.checkTable("t")
	}
}

// Goal: neither a lifted column.exclude.list nor later row-level security hides values in silence. Method: a user who sees no row.
func TestCapturedHiddenValues(t *testing.T) {
	const limited = "database.user=limited publication.name=listed"
	p := newViewsPipeline(t, postgres, plainTable+";"+twoRows+"; CREATE ROLE limited LOGIN REPLICATION PASSWORD '"+servers.DatabasePassword+
		"'; GRANT SELECT ON t TO limited; CREATE PUBLICATION listed FOR TABLE t", limited+` column.exclude.list=.*\.v`)
	r := newStatusReader(p)
	p.run("FLUSH")
	r.gets("SELECT count(*) FROM t", "[2]")
	p.from.Exec(t, "ALTER TABLE t ENABLE ROW LEVEL SECURITY; INSERT INTO t VALUES (3, 'c')")
	p.run("FLUSH")
	r.gets("SELECT count(*) FROM t", "[3]")
	p.call("PUT", "/connectors/"+p.source["name"]+"/config", p.source.with(limited))
	p.awaitTrouble(`column "v"`)
	p.snapshot(report.Snapshot{Table: "t", Truncate: true})
	p.awaitTrouble("row-level security")
	r.isTold("SELECT count(*) FROM t", "WARNING")
}

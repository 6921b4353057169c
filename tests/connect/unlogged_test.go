//go:build integration

package connect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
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

var unloggedInPostgres = []unloggedCase{
	{"", "ALTER TABLE @ SET UNLOGGED; DELETE FROM @ WHERE id = 1; ALTER TABLE @ SET LOGGED", "unlogged"},
	{"", "VACUUM FULL @", ""},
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
// a table for each case; the node is down during the second step, so the connector sees only its outcome in the catalog.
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
			p.node.Kill()
			each(func(c unloggedCase) string { return c.then })
			p.start()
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

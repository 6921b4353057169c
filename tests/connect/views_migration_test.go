//go:build integration

package connect

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

const migratedTable = "CREATE TABLE t (id int PRIMARY KEY, a int); INSERT INTO t VALUES (1, 1), (2, 1), (3, 1), (4, 1)"

func (p viewsPipeline) declareAgain() string {
	return fmt.Sprintf("CREATE OR REPLACE TABLE t WITH (KAFKA_TOPIC = '%s.%s.t', FORMAT = 'DEBEZIUM')", p.source["topic.prefix"], p.space)
}

func (r *statusReader) getsFlushed(text, want string) {
	r.t.Helper()
	r.gets("FLUSH", "")
	r.gets(text, want)
}

// Goal: rebuilt and new queries do not read records that have an earlier key. Method: count all that they write after a new key.
func TestCapturedMigrationOfKey(t *testing.T) {
	for _, partitions := range []string{"1", "3"} {
		t.Run(partitions, func(t *testing.T) {
			t.Parallel()
			p := newViewsPipeline(t, postgres, migratedTable, "topic.creation.default.partitions="+partitions)
			r := newStatusReader(p)
			p.run("CREATE MATERIALIZED VIEW v AS SELECT * FROM t")
			r.getsFlushed("SELECT count(*) FROM v", "[4]")
			p.from.Exec(t, "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, a)")
			r.getsFlushed("SELECT count(*) FROM v", "[4]")
			p.run("CREATE MATERIALIZED VIEW w AS SELECT * FROM t")
			p.run("CREATE TABLE k AS SELECT a, count(*) AS n FROM t GROUP BY a EMIT CHANGES")
			r.getsFlushed("SELECT * FROM k", "[1 4]")
			for i, topic := range []string{"v-2", "w"} {
				p.run(fmt.Sprintf("CREATE STREAM written%d (id int, a int) WITH (KAFKA_TOPIC = '%s', VALUE_FORMAT = 'JSON')", i, topic))
				r.gets(fmt.Sprint("SELECT count(*), count(a) FROM written", i), "[4 4]")
			}
			r.gets(p.declareAgain(), "")
		})
	}
}

// Goal: a truncation ends the warnings about the records before it, and no others. Method: changes that are undone, under a view that
// warns of them; then a row that still fails.
func TestCapturedMigrationEndsWarnings(t *testing.T) {
	for name, c := range map[string]struct {
		system       system
		change, undo string
	}{
		"type": {
			postgres, "ALTER TABLE t ALTER a TYPE text; UPDATE t SET a = 'n/a' WHERE id = 3", "ALTER TABLE t ALTER a TYPE int USING 1",
		},
		"key": {mariadb, "ALTER TABLE t DROP PRIMARY KEY; UPDATE t SET a = 9; UPDATE t SET a = 1", "ALTER TABLE t ADD PRIMARY KEY (id)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newViewsPipeline(t, c.system, migratedTable, "")
			r := newStatusReader(p)
			p.run("CREATE MATERIALIZED VIEW v AS SELECT sum(1 / a) FROM t")
			r.getsFlushed("SELECT * FROM v", "[4]")
			for _, statement := range []string{c.change, c.undo} {
				p.from.Exec(t, statement)
				r.ask("FLUSH") // it fails while the view cannot follow
			}
			p.snapshot(report.Snapshot{Table: "t", Truncate: true})
			r.getsFlushed("SELECT * FROM v", "[4]")
			p.run("CREATE MATERIALIZED VIEW w AS SELECT sum(a) FROM t")
			r.getsFlushed("SELECT * FROM w", "[4]")

			p.from.Exec(t, "UPDATE t SET a = 0 WHERE id = 1")
			p.snapshot(report.Snapshot{Table: "t", Truncate: true})
			r.gets("FLUSH", "")
			r.isTold("SELECT * FROM v", "WARNING", "has written NULL")
		})
	}
}

// Goal: the remedy for a column that has gone restarts a view whose text stays. Method: a rename that is undone.
func TestCapturedMigrationUndone(t *testing.T) {
	const view = "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT sum(a) FROM t"
	p := newViewsPipeline(t, mariadb, migratedTable, "")
	r := newStatusReader(p)
	p.run(view)
	r.getsFlushed("SELECT * FROM v", "[4]")
	p.from.Exec(t, "ALTER TABLE t RENAME COLUMN a TO z; UPDATE t SET z = 5")
	r.isTold("FLUSH v", "ERROR")
	p.from.Exec(t, "ALTER TABLE t RENAME COLUMN z TO a")
	p.run(p.declareAgain())
	p.run(view)
	p.snapshot(report.Snapshot{Table: "t"})
	r.getsFlushed("SELECT * FROM v", "[20]")
}

// Goal: a view says truly what it did with a former enum label, and its remedy works. Method: rename one under max.
func TestCapturedMigrationOfLabel(t *testing.T) {
	p := newViewsPipeline(t, postgres, `CREATE TYPE level AS ENUM ('low', 'high'); CREATE TABLE t (id int PRIMARY KEY, s level);
		INSERT INTO t VALUES (1, 'low'), (2, 'high')`, "")
	r := newStatusReader(p)
	p.run("CREATE MATERIALIZED VIEW v AS SELECT max(s) FROM t")
	r.getsFlushed("SELECT * FROM v", "[high]")
	p.from.Exec(t, "ALTER TYPE level RENAME VALUE 'high' TO 'top'")
	r.gets("FLUSH", "")
	r.isTold("SELECT * FROM v", "may have misread", "--truncate", "[high]")
	p.snapshot(report.Snapshot{Table: "t", Truncate: true})
	r.getsFlushed("SELECT * FROM v", "[top]")
}

// Goal: a query from the latest offset does not go back to a truncation. Method: a row between the two, and one after its start.
func TestCapturedLatestAfterTruncation(t *testing.T) {
	p := newViewsPipeline(t, postgres, plainTable+";"+twoRows, "")
	p.run("FLUSH")
	p.from.Exec(t, "TRUNCATE t;"+twoRows)
	p.run("FLUSH")
	r := newStatusReader(p)
	r.gets("SET 'auto.offset.reset' = 'latest'", "")
	r.gets("CREATE TABLE later AS SELECT * FROM t", "")
	r.gets("FLUSH later", "")
	p.from.Exec(t, "INSERT INTO t VALUES (3, 'c')")
	p.run("FLUSH later")
	r.gets("SELECT id FROM later", "[3]")
}

//go:build integration

package connect

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// copyCase is one thing that happens to a database whose table t is copied.
type copyCase struct {
	name         string
	systems      []system
	both         string // statements for source and copy
	first, then  string // for the source: before the connectors, and when the copy has that
	ofCopy       string // for the copy alone, at first
	source, sink string // more settings
	compared     string // t, if it is empty

	// Where the copy cannot follow: what the status says, and the remedy.
	says     []string
	repair   string // statements for the copy
	snapshot bool
}

var (
	onPostgres = []system{postgres}
	onBoth     = []system{postgres, mariadb}
	onMySQLs   = []system{mariadb, mysql}
	onAll      = []system{postgres, mariadb, mysql}
)

const (
	plainTable = "CREATE TABLE t (id int PRIMARY KEY, v varchar(20))"
	twoRows    = "INSERT INTO t VALUES (1, 'a'), (2, 'b')"
	ranges     = `CREATE TABLE t (id int PRIMARY KEY, v text) PARTITION BY RANGE (id);
		CREATE TABLE a PARTITION OF t FOR VALUES FROM (0) TO (10); CREATE TABLE b PARTITION OF t FOR VALUES FROM (10) TO (20);
		INSERT INTO t VALUES (1, 'a'), (11, 'b')`
	family = `CREATE TABLE zorders (id int PRIMARY KEY);
		CREATE TABLE t (id int PRIMARY KEY, o int NOT NULL, FOREIGN KEY (o) REFERENCES zorders (id) %s)`
	longText  = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, %d) g)"
	truncates = "truncate.enabled=true"
)

func orders(from, to int) (sql string) {
	for n := from; n <= to; n++ {
		sql += fmt.Sprintf("BEGIN; INSERT INTO zorders VALUES (%d); INSERT INTO t VALUES (%[1]d, %[1]d); COMMIT;", n)
	}
	return strings.TrimSuffix(sql, ";")
}

// followed are changes that the copy follows by itself.
var followed = []copyCase{
	{name: "a unique value moves", systems: onAll, both: "CREATE TABLE t (id int PRIMARY KEY, v varchar(20) UNIQUE)", first: twoRows,
		then: "BEGIN; UPDATE t SET v = NULL WHERE id = 1; INSERT INTO t VALUES (3, 'a'); UPDATE t SET v = 'c' WHERE id = 1; COMMIT"},
	{name: "parents and children", systems: onAll, both: fmt.Sprintf(family, ""), first: orders(1, 200), then: orders(201, 400)},
	{name: "a parent's key changes", systems: onPostgres, both: fmt.Sprintf(family, "ON UPDATE CASCADE"), first: orders(1, 20),
		then: "UPDATE zorders SET id = id + 100"},
	{name: "a deferred constraint", systems: onPostgres, both: fmt.Sprintf(family, "DEFERRABLE INITIALLY DEFERRED"), first: orders(1, 1),
		then: "BEGIN; INSERT INTO t VALUES (2, 2), (3, 3); INSERT INTO zorders VALUES (2), (3); COMMIT"},
	{name: "rows refer to later ones", systems: onPostgres, both: "CREATE TABLE t (id int PRIMARY KEY, boss int REFERENCES t)",
		first: "INSERT INTO t SELECT g, nullif(g + 1, 31) FROM generate_series(1, 30) g", then: "DELETE FROM t WHERE id < 10"},
	{name: "a deferrable key", systems: onPostgres, ofCopy: plainTable, then: "UPDATE t SET id = id + 1",
		first: "CREATE TABLE t (id int PRIMARY KEY DEFERRABLE, v text); ALTER TABLE t REPLICA IDENTITY FULL; " + twoRows + ", (3, 'b')"},
	{name: "no key", systems: onPostgres, both: "CREATE TABLE t (n int, v text, j json); ALTER TABLE t REPLICA IDENTITY FULL",
		first: `INSERT INTO t VALUES (1, 'a', '{}'), (1, 'a', '{}'), (2, NULL, NULL), (3, 'c', 'null')`,
		then:  "DELETE FROM t WHERE ctid = '(0,1)' OR n = 3; UPDATE t SET v = 'b' WHERE n = 2"},
	{name: "no key", systems: onMySQLs, both: "CREATE TABLE t (n float, v varchar(9), j json, d decimal(30,2), b bit(9))",
		first: `INSERT INTO t VALUES (0.1, 'a', '[]', 1, 5), (0.1, 'A', '[]', 1, 5), (0.1, 'A', '[]', 1, 5), (2, NULL, NULL, NULL, NULL)`,
		then:  "DELETE FROM t WHERE HEX(v) = '41' LIMIT 1; UPDATE t SET v = 'b' WHERE n = 2"},
	{name: "an unsent value beside a dropped column", systems: onPostgres, compared: "id, state, vector FROM t",
		both:  "CREATE TABLE t (id int PRIMARY KEY, state text, draft text, vector float8[])",
		first: "INSERT INTO t SELECT 1, 'new', " + fmt.Sprintf(longText, 400) + ", ARRAY(SELECT sin(g) FROM generate_series(1, 1536) g)",
		then:  "BEGIN; UPDATE t SET state = 'final'; ALTER TABLE t DROP COLUMN draft; COMMIT"},
	{name: "an unsent array with a schema", systems: onPostgres, source: "reselect.unavailable.values=false value.converter=avro",
		both:  "CREATE TABLE t (id int PRIMARY KEY, state text, vector float8[])",
		first: "INSERT INTO t SELECT 1, 'new', ARRAY(SELECT sin(g) FROM generate_series(1, 1536) g)", then: "UPDATE t SET state = 'final'"},
	{name: "before and after above a megabyte", systems: onMySQLs, both: "CREATE TABLE t (id int PRIMARY KEY, v mediumtext)",
		first: "INSERT INTO t VALUES (1, repeat('x', 600000))", then: "UPDATE t SET v = concat(v, 'y')"},
	{name: "a truncation among partitions", systems: onBoth, both: plainTable, first: twoRows + ", (3, 'c'), (4, 'd')", sink: truncates,
		then: "INSERT INTO t VALUES (5, 'e'); TRUNCATE t; INSERT INTO t VALUES (4, 'x'), (6, 'y'), (7, 'z'), (8, 'z')"},
	{name: "harmless changes of partitions", systems: onPostgres, first: ranges, sink: truncates,
		then: `CREATE TABLE c PARTITION OF t FOR VALUES FROM (20) TO (30); INSERT INTO t VALUES (21, 'c'); CLUSTER a USING a_pkey;
			CREATE TABLE d (LIKE t INCLUDING ALL); ALTER TABLE t ATTACH PARTITION d FOR VALUES FROM (30) TO (40);
			ALTER TABLE t ADD n int; ALTER TABLE t ALTER n SET DEFAULT 1; INSERT INTO t VALUES (31, 'd')`, compared: "id, v FROM t"},
	{name: "a wider decimal in the sink's own table", systems: onMySQLs, source: "value.converter=avro",
		first: "CREATE TABLE t (id int PRIMARY KEY, n decimal(4,1)); INSERT INTO t VALUES (1, 1.5)", compared: "id, n * 1e0 FROM t",
		then: "ALTER TABLE t MODIFY n decimal(12,3); INSERT INTO t VALUES (2, 123456.125)"},
	{name: "a snapshot when needed", systems: onBoth, both: plainTable, first: twoRows, source: "snapshot.mode=when_needed",
		then: "ALTER TABLE t ADD n int NOT NULL DEFAULT 7"},
}

// named are changes that the status has to name, with a remedy that works.
var named = []copyCase{
	{name: "a wider column in the sink's own table", systems: onPostgres, compared: "id, n::float8 FROM t", says: []string{"rewritten"},
		first: "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)", snapshot: true,
		then: "ALTER TABLE t ALTER n TYPE numeric(8,2) USING n / 4.0; INSERT INTO t VALUES (3, 2.5)"},
	{name: "a key gets other values", systems: onPostgres, first: plainTable + ";" + twoRows, says: []string{"refill"}, snapshot: true,
		then: "ALTER TABLE t ALTER id TYPE uuid USING md5(id::text)::uuid"},
	{name: "a parent's values are rewritten", systems: onPostgres, first: twoRows + "; INSERT INTO child VALUES (1)", snapshot: true,
		both: plainTable + "; CREATE TABLE child (id int PRIMARY KEY REFERENCES t ON DELETE CASCADE)",
		then: "ALTER TABLE t ALTER v TYPE text USING upper(v)"},
	{name: "a wider column elsewhere", systems: []system{mariadb}, both: "CREATE TABLE t (id int PRIMARY KEY, n decimal(4,1))",
		first: "INSERT INTO t VALUES (1, 1)", then: "ALTER TABLE t MODIFY n decimal(8,2); INSERT INTO t VALUES (3, 2.25)",
		says: []string{"waits", "ALTER TABLE `t` MODIFY `n` DECIMAL"}, repair: "ALTER TABLE t MODIFY n decimal(8,2)"},
	{name: "a missing partition", systems: onPostgres, first: plainTable + ";" + twoRows, then: "INSERT INTO t VALUES (11, 'c')",
		ofCopy: plainTable + " PARTITION BY RANGE (id); CREATE TABLE a PARTITION OF t FOR VALUES FROM (0) TO (10)",
		says:   []string{`"t"`, "no partition"}, repair: "CREATE TABLE b PARTITION OF t DEFAULT"},
	{name: "a missing parent", systems: onBoth, first: "CREATE TABLE t (id int PRIMARY KEY, o int)", ofCopy: fmt.Sprintf(family, ""),
		then: "INSERT INTO t VALUES (1, 1)", says: []string{`"t"`, "foreign key", "waits"}, repair: "INSERT INTO zorders VALUES (1)"},
	{name: "a partition is attached", systems: onPostgres, first: ranges, says: []string{"attached"}, snapshot: true,
		then: `CREATE TABLE c (LIKE t INCLUDING ALL); INSERT INTO c VALUES (21, 'c');
			ALTER TABLE t ATTACH PARTITION c FOR VALUES FROM (20) TO (30)`},
	{name: "a partition is truncated", systems: onPostgres, first: ranges, then: "TRUNCATE a", says: []string{"truncated"}, snapshot: true},
	{name: "a partition is detached", systems: onPostgres, first: ranges, then: "ALTER TABLE t DETACH PARTITION b",
		source: `table.include.list=public\.t`, says: []string{"detached"}, snapshot: true},
	{name: "a partition comes and goes", systems: onPostgres, first: ranges, says: []string{"dropped"}, snapshot: true,
		then: "CREATE TABLE c PARTITION OF t DEFAULT; INSERT INTO t VALUES (21, 'c'); DROP TABLE c"},
	{name: "a partition is truncated", systems: onMySQLs, first: plainTable + " PARTITION BY HASH (id) PARTITIONS 2;" + twoRows,
		then: "ALTER TABLE t TRUNCATE PARTITION p0", says: []string{"partition"}, snapshot: true},
	{name: "written under another name", systems: onPostgres, both: plainTable, first: twoRows, says: []string{"another name"},
		then: "ALTER TABLE t RENAME TO x; INSERT INTO x VALUES (3, 'c'); ALTER TABLE x RENAME TO t", snapshot: true},
	{name: "a swap", systems: onMySQLs, both: plainTable, first: twoRows, says: []string{"renamed"}, snapshot: true,
		then: "CREATE TABLE n LIKE t; INSERT INTO n VALUES (7, 'a'); RENAME TABLE t TO o, n TO t", source: `table.include.list=.*\.t`},
	{name: "a column with a default", systems: onAll, both: plainTable, first: twoRows, then: "ALTER TABLE t ADD n int NOT NULL DEFAULT 7",
		says: []string{`"n" was added with a default`}, snapshot: true},
	{name: "a column is renamed", systems: onBoth, both: plainTable, first: twoRows, then: "ALTER TABLE t RENAME COLUMN v TO w",
		says: []string{"another name", "give the new name to any mask"}, repair: "ALTER TABLE t DROP COLUMN v", snapshot: true},
	{name: "a label is renamed", systems: onPostgres, ofCopy: plainTable, then: "ALTER TYPE e RENAME VALUE 'a' TO 'c'", snapshot: true,
		first: "CREATE TYPE e AS ENUM ('a', 'b'); CREATE TABLE t (id int PRIMARY KEY, v e);" + twoRows, says: []string{"enum"}},
	{name: "a cascade", systems: []system{mariadb}, first: fmt.Sprintf(family, "ON DELETE CASCADE") + ";" + orders(1, 2),
		then: "DELETE FROM zorders WHERE id = 1", says: []string{"cascaded"}, snapshot: true},
	{name: "a statement in the log", systems: []system{mariadb}, both: plainTable, first: twoRows, says: []string{"binlog_format"},
		then: "SET binlog_format = STATEMENT; DELETE FROM t WHERE id = 1", snapshot: true},
	{name: "a prepared transaction is rolled back", systems: onMySQLs, both: plainTable, first: twoRows, says: []string{"rolled back"},
		then: "XA START 'x'; INSERT INTO t VALUES (3, 'c'); XA END 'x'; XA PREPARE 'x'; XA ROLLBACK 'x'", snapshot: true},
	{name: "a truncation with unwrap", systems: onBoth, both: plainTable, first: twoRows, source: "unwrap=true", snapshot: true,
		then: "TRUNCATE t; INSERT INTO t VALUES (2, 'x')", says: []string{"truncated", "empty its copies"}, repair: "DELETE FROM t"},
}

// Goal: whatever happens to a table, its copy equals it, or the status names the table and a remedy after which it does.
// Method: one pipeline for each case on the real binary, with three partitions for each topic; the databases compare the tables.
func TestCopies(t *testing.T) {
	w := newWorld(t)
	for _, c := range append(followed, named...) {
		for _, s := range c.systems {
			t.Run(s.name+"/"+c.name, func(t *testing.T) {
				if !strings.Contains(c.then, "binlog_format") { // all connectors of the shared server would warn of that statement
					t.Parallel()
				}
				c.run(w.newPipeline(t, s, s.database(t)))
			})
		}
	}
}

func (c copyCase) run(p *pipeline) {
	t, table := p.t, cmp.Or(c.compared, "t")
	exec := func(of func(testing.TB, string), statements ...string) {
		for _, sql := range statements {
			if sql != "" {
				of(t, sql)
			}
		}
	}
	exec(p.from.Exec, c.both, c.first)
	exec(p.to.Exec, c.both, c.ofCopy)
	if p.source, p.sink = p.source.with(c.source), p.sink.with(c.sink); c.snapshot {
		p.sink = p.sink.with(truncates)
	}
	p.begin()
	await(t, func() bool {
		_, offsets := p.call("GET", "/connectors/"+p.source["name"]+"/offsets", nil)
		return strings.Contains(string(offsets), `"table/`+p.space+`/t"`)
	}, "the snapshot")
	p.awaitEqual(table)
	exec(p.from.Exec, c.then)
	if c.snapshot {
		c.says = append(c.says[:len(c.says):len(c.says)], fmt.Sprintf("connect snapshot %s %s.t", p.source["name"], p.space))
	}
	if c.says != nil {
		p.awaitTrouble(c.says...)
		exec(p.to.Exec, c.repair)
	}
	if c.snapshot {
		if !p.status(p.source["name"]).Degraded.Any() {
			t.Error("the connector is not degraded")
		}
		p.snapshot(report.Snapshot{Table: "t"})
	}
	p.awaitEqual(table)
	// A later table is snapshotted after the catalog comparison, so all warnings have arrived by then.
	if p.source["table.include.list"] == "" {
		for _, name := range []string{"later", "last"} {
			p.from.Exec(t, fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY); INSERT INTO %[1]s VALUES (1)", name))
			p.awaitEqual(name)
		}
	}
	p.awaitNoTrouble()
}

// Goal: a truncation that appears in the log gives no warning, also where the catalog is read or a snapshot begins while it is
// under way.
// Method: it takes several polls to commit. A later warning about another table shows that the catalog was compared since.
func TestCopiesOfSlowTruncation(t *testing.T) {
	w := newWorld(t)
	for _, when := range []string{"poll", "snapshot"} {
		t.Run(when, func(t *testing.T) {
			t.Parallel()
			p := w.newPipeline(t, postgres, postgres.database(t))
			p.from.Exec(t, `CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE u (id int PRIMARY KEY);
				CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10); CREATE TABLE high PARTITION OF t DEFAULT;
				INSERT INTO t VALUES (1), (11); INSERT INTO u VALUES (1)`)
			p.sink = p.sink.with(truncates)
			p.begin()
			p.awaitEqual("t", "u")
			session := p.from.Session(t)
			if session.Rows(t, "BEGIN; TRUNCATE t"); when == "snapshot" {
				p.snapshot(report.Snapshot{Table: "t"})
			}
			session.Rows(t, "SELECT pg_sleep(3); INSERT INTO t VALUES (2); COMMIT")
			p.awaitEqual("t")
			p.from.Exec(t, "ALTER TABLE u ADD n int DEFAULT 1")
			p.awaitTrouble("public.u")
			if said := p.trouble(p.source); len(said) != 1 {
				t.Errorf("the status says %q", said)
			}
		})
	}
}

// Goal: the log that a slot retains is a metric, under the name and the label that the alert reads. Method: scrape a node that captures.
func TestCopiesExportRetainedLog(t *testing.T) {
	p := newWorld(t).newPipeline(t, postgres, postgres.database(t))
	p.from.Exec(t, "CREATE TABLE t (id int PRIMARY KEY)")
	p.begin()
	await(t, func() bool {
		_, metrics := p.call("GET", "/metrics", nil)
		return strings.Contains(string(metrics), `millstream_connect_retained_wal_bytes{connector="`+p.source["name"]+`"`)
	}, "the metric")
}

//go:build integration

package connect

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/servers"
)

var snapshotRemedy = regexp.MustCompile(`millstream connect (snapshot [\w-]+ \w+\.\w+(?: --truncate)?)`)

// runRemedies runs the snapshot commands in some warnings exactly as they are written.
func (p viewsPipeline) runRemedies(said string) {
	var done []string
	for _, m := range snapshotRemedy.FindAllStringSubmatch(said, -1) {
		if !slices.Contains(done, m[1]) {
			p.t.Log(m[0])
			p.connect(strings.Fields(m[1])...)
			done = append(done, m[1])
		}
	}
}

// migrateKey gives a key column other values or another encoding, under the same name.
func (w *randomWorld) migrateKey(r *relation, _ int) bool {
	first, c := strings.Split(r.key, ", ")[0], r.columns[0]
	switch choice := w.IntN(3); {
	case choice == 0 && strings.Contains(r.key, c.name):
		return w.changeType(r, 0) || w.changeLabels(r, 0)
	case first == c.name:
		return w.postgres && slices.Contains([]string{"text", "citext", "char(4)"}, c.kind.name) &&
			w.define(fmt.Sprintf("ALTER TABLE %s ALTER %s TYPE %s USING upper(%[2]s)", r.name, c.name, c.kind.name))
	case !w.postgres: // the queries need an integer in the end
		w.define("ALTER TABLE " + r.name + " MODIFY " + first + " decimal(12,2) NOT NULL")
		w.changeRows(10)
		return w.define("ALTER TABLE " + r.name + " MODIFY " + first + " int NOT NULL")
	}
	return w.define(fmt.Sprintf("ALTER TABLE %s ALTER %s TYPE int USING %[2]s + 1", r.name, first))
}

// swapKey replaces the column id of a key by one with other values.
func (w *randomWorld) swapKey(r *relation, _ int) bool {
	if !strings.Contains(r.key, "id") {
		return false
	}
	// PostgreSQL cannot move a column, so id and n exchange their names.
	text := w.either("UPDATE @ SET n = id + 1; ALTER TABLE @ RENAME id TO u; ALTER TABLE @ RENAME n TO id; ALTER TABLE @ RENAME u TO n; ",
		"ALTER TABLE @ ADD u int; UPDATE @ SET u = id + 1; ") + w.dropKey("@") + w.either("", ", DROP id, CHANGE u id int NOT NULL FIRST")
	return w.define(strings.ReplaceAll(text, "@", r.name) + ", ADD PRIMARY KEY (" + r.key + ")")
}

// migration alters the table @ (id, v, n), whose first two columns have one type, and the same two values.
type migration struct {
	kind, values, change string
	quiet                bool
}

const (
	twoDays  = "'2026-01-01'|'2026-01-02'"
	newFiles = "VACUUM FULL @|CLUSTER @ USING @_pkey"
	latin1   = "varchar(9) CHARACTER SET latin1"
	misread  = "x'c3a9'|x'c3bc'"
	toUTF8   = "ALTER TABLE @ MODIFY id varchar(9) CHARACTER SET utf8mb4, MODIFY v varchar(9) CHARACTER SET utf8mb4"
)

var migrationsInPostgres = []migration{
	{"timestamp", twoDays, "ALTER TABLE @ ALTER id TYPE timestamptz", false},
	{"timestamp", twoDays, "ALTER TABLE @ ALTER v TYPE timestamptz", false},
	{"timestamp", twoDays, "ALTER TABLE @ ALTER id TYPE timestamptz; UPDATE @ SET n = n; ALTER TABLE @ ALTER id TYPE timestamp", false},
	{"date", twoDays, "ALTER TABLE @ ALTER id TYPE timestamp", false},
	{"cidr", "'10.0.0.1'|'10.0.0.2'", "ALTER TABLE @ ALTER id TYPE inet", false},
	{"int", "1|2", "ALTER TABLE @ ALTER id TYPE uuid USING md5(id::text)::uuid", false},
	{"int", "1|2", "ALTER TABLE @ ALTER id TYPE int USING id + 5|ALTER TABLE @ ALTER id SET DEFAULT 1|" + newFiles, false},
	{"int", "1|2", "ALTER TABLE @ ADD u uuid DEFAULT gen_random_uuid(), DROP id; ALTER TABLE @ RENAME u TO id; " +
		"ALTER TABLE @ ADD PRIMARY KEY (id)", false},
	{"text", "'A'|'B'", "ALTER TABLE @ ALTER id TYPE varchar(99) USING lower(id)", false},
	{"@_enum", "'a'|'b'", "ALTER TYPE @_enum RENAME VALUE 'a' TO 'c'", false},
	{"@_pair", "'(1,a)'|'(2,b)'", "ALTER TYPE @_enum RENAME VALUE 'a' TO 'c'", false},
	{"@_pair", "'(1,a)'|'(2,b)'", "ALTER TYPE @_pair ADD ATTRIBUTE z int", false},
	{"varchar(5)", "'A'|'B'", "ALTER TABLE @ ALTER id TYPE text, ALTER v TYPE varchar(9)|" + newFiles, true},
	{"numeric(5,2)", "1|2", "ALTER TABLE @ ALTER id TYPE numeric(9,2)", true},
}

var migrationsInMariaDB = []migration{
	{"datetime", twoDays, "ALTER TABLE @ MODIFY id timestamp NOT NULL DEFAULT 0", false},
	{"datetime", twoDays, "ALTER TABLE @ MODIFY v timestamp NULL", false},
	{"decimal(5,2)", "1.25|2.25", "ALTER TABLE @ MODIFY id decimal(5,1)", false},
	{"int", "1|2", "ALTER TABLE @ MODIFY id decimal(12,2)", false},
	{"int", "1|2", "ALTER TABLE @ ADD u int; UPDATE @ SET u = id + 5; ALTER TABLE @ DROP PRIMARY KEY, DROP id, " +
		"CHANGE u id int PRIMARY KEY", false},
	{"int", "5|6", "ALTER TABLE @ DROP PRIMARY KEY, DROP id, ADD id int AUTO_INCREMENT PRIMARY KEY", false},
	{"varchar(9)", `'"a"'|'[1]'`, "ALTER TABLE @ MODIFY v json", false},
	{"enum('a','b')", "'a'|'b'", "ALTER TABLE @ MODIFY id enum('A','B')", false},
	{latin1, misread, "ALTER TABLE @ MODIFY id varchar(9) CHARACTER SET binary|" + toUTF8, false},
	{latin1, misread, "ALTER TABLE @ MODIFY id varchar(9) COLLATE 'binary'|" + toUTF8, false},
	{latin1, misread, "ALTER TABLE @ CHARSET = binary|ALTER TABLE @ MODIFY id varchar(9)|" + toUTF8, false},
	{latin1, misread, "ALTER TABLE @ CONVERT TO CHARACTER SET binary|" + toUTF8, false},
	{latin1, misread, "ALTER TABLE @ CONVERT TO CHARACTER SET utf8mb4|" + toUTF8, true},
	{"int", "1|2", "ALTER TABLE @ MODIFY id bigint, MODIFY v bigint", true},
	{"varchar(5)", "'A'|'B'", "ALTER TABLE @ MODIFY id varchar(9)|ALTER TABLE @ FORCE", true},
}

// Goal: a migration of keys or encodings warns, and the command in the warning makes table and view exact; a harmless one is quiet.
// Method: a table for each, altered during a pause. In a second run, the snapshots are requested before the connector can warn.
func TestAnswersAfterMigrations(t *testing.T) {
	for s, cases := range map[*system][]migration{&postgres: migrationsInPostgres, &mariadb: migrationsInMariaDB} {
		for _, early := range []bool{false, true} {
			t.Run(fmt.Sprint(s.name, "/early=", early), func(t *testing.T) {
				newViewsPipeline(t, *s, plainTable, `column.exclude.list=.*\.id`).migrate(cases, early) // a key stays all the same
			})
		}
	}
}

func (p viewsPipeline) migrate(cases []migration, early bool) {
	const totals = "SELECT count(*) AS c, sum(n) AS s FROM "
	db := p.from.Session(p.t)
	db.Rows(p.t, p.typesSetup())
	each := func(step func(table string, c migration)) {
		for i, c := range cases {
			step(fmt.Sprint("t", i), c)
		}
	}
	each(func(table string, c migration) {
		a, b, _ := strings.Cut(c.values, "|")
		text := p.either("CREATE TYPE @_enum AS ENUM ('a', 'b'); CREATE TYPE @_pair AS (x int, y @_enum);", "") +
			fmt.Sprintf("CREATE TABLE @ (id %s PRIMARY KEY, v %[1]s, n int); INSERT INTO @ VALUES (%s, %[2]s, 1), (%s, %[3]s, 2)", c.kind, a, b)
		db.Rows(p.t, strings.ReplaceAll(text, "@", table))
	})
	succeed(p.t, p.flush())
	each(func(table string, _ migration) {
		p.run("CREATE MATERIALIZED VIEW of_" + table + " AS " + totals + table)
	})
	p.setState("pause", report.Paused)
	each(func(table string, c migration) {
		for text := range strings.SplitSeq(c.change+"|UPDATE @ SET n = 7 WHERE n = 2", "|") {
			db.Rows(p.t, strings.ReplaceAll(text, "@", table))
		}
		if early {
			p.snapshot(report.Snapshot{Table: table})
		}
	})
	p.setState("resume", report.Running)
	p.t.Log(p.flush()) // it fails while a view cannot follow
	said := ""
	each(func(table string, c migration) {
		told := fmt.Sprint(p.ask("SELECT * FROM of_" + table).problems)
		if said += told; snapshotRemedy.MatchString(told) == (c.quiet || early) {
			p.t.Errorf("%v: the reader gets %s", c, told)
		}
	})
	p.runRemedies(said)
	succeed(p.t, p.flush())
	each(func(table string, _ migration) {
		p.answersExactly("SELECT * FROM of_"+table, totals+table)
		p.answersExactly("SELECT id, v, n FROM "+table, "SELECT id, v, n FROM "+table)
	})
}

// inOnePoll runs each text as a transaction while the connector is paused, and lets it catch up.
func (p viewsPipeline) inOnePoll(texts ...string) {
	p.run("FLUSH")
	p.setState("pause", report.Paused)
	for _, text := range texts {
		p.from.Exec(p.t, text)
	}
	p.setState("resume", report.Running)
	p.run("FLUSH")
}

// Goal: VACUUM FULL is quiet, and hides no truncation. Method: an added default, and a full and an empty partition; then each partition
// loses a row.
func TestAnswersAfterVacuum(t *testing.T) {
	p := newViewsPipeline(t, postgres, ranges+`; CREATE TABLE c PARTITION OF t DEFAULT; CREATE TABLE z (id int PRIMARY KEY);
		INSERT INTO z VALUES (1); ALTER TABLE z ADD b int DEFAULT 1`, "")
	p.inOnePoll("VACUUM FULL t, z")
	p.checkTable("t")
	p.checkTable("z")
	for _, loss := range []string{"INSERT INTO t VALUES (21); TRUNCATE c", "TRUNCATE a; INSERT INTO t VALUES (2)"} {
		p.inOnePoll(loss, "VACUUM FULL t")
		p.repair("t", "truncated", report.Snapshot{})
	}
	const reload = "TRUNCATE t; INSERT INTO t VALUES (1), (11), (21)"
	p.inOnePoll(reload, reload)
	p.checkTable("t")
	for _, steps := range [][]string{
		{reload, "TRUNCATE a", "INSERT INTO t VALUES (2)", "VACUUM FULL t"},
		{reload, "TRUNCATE a, b, c"},
		{"CREATE TABLE d PARTITION OF t FOR VALUES FROM (30) TO (40)", "INSERT INTO t VALUES (31)", "TRUNCATE d",
			"INSERT INTO t VALUES (32)", "VACUUM FULL d"},
	} {
		p.inOnePoll(steps...)
		p.repair("t", "truncated", report.Snapshot{})
	}
}

// Goal: a logged truncation hides no unlogged writes after it, and reloads are quiet. Method: a publication of all tables, which allows
// SET UNLOGGED; in the end no row has the transaction ID of the table's catalog entry.
func TestAnswersAfterUnloggedReload(t *testing.T) {
	p := newViewsPipeline(t, postgres, "CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION whole FOR ALL TABLES",
		"publication.name=whole")
	const load, reload = "INSERT INTO t VALUES (1), (2)", "TRUNCATE t; INSERT INTO t VALUES (3), (4)"
	for _, steps := range [][]string{{reload, reload}, {"TRUNCATE t", load, "TRUNCATE t", load, "VACUUM ANALYZE t"}} {
		p.inOnePoll(steps...)
		p.checkTable("t")
	}
	for range 5 {
		p.from.Exec(t, reload)
		p.run("FLUSH")
		p.checkTable("t")
	}
	for _, c := range []struct{ write, then string }{
		{load, "VACUUM FULL t"},
		{load, "GRANT SELECT ON t TO PUBLIC"},
		{"DELETE FROM t", "ANALYZE t"},
		{load, "CREATE PUBLICATION other FOR TABLE t"},
	} {
		p.inOnePoll(reload, "ALTER TABLE t SET UNLOGGED", c.write, "ALTER TABLE t SET LOGGED", c.then)
		if p.tableWarnings("t") == "" {
			t.Errorf("%v: the reader gets no warning", c)
			continue
		}
		p.repair("t", "unlogged", report.Snapshot{})
	}
}

// Goal: a logged truncation hides nothing else that its transaction does. Method: loads in several statements are the control.
func TestAnswersAfterReloadInOneTransaction(t *testing.T) {
	p := newViewsPipeline(t, postgres, ranges+"; CREATE TABLE u (id int PRIMARY KEY); CREATE PUBLICATION whole FOR ALL TABLES "+
		"WITH (publish_via_partition_root)", "publication.name=whole")
	const reload = "TRUNCATE t, u; INSERT INTO t VALUES (1), (11); INSERT INTO u VALUES (1); "
	p.run("FLUSH")
	for _, rest := range []string{
		"INSERT INTO t VALUES (2), (12); UPDATE t SET id = 3 WHERE id = 2; ANALYZE t, u", "DELETE FROM t; DELETE FROM u",
		"TRUNCATE t, u; INSERT INTO t VALUES (2)", "CREATE INDEX ON u (id)",
		"ANALYZE t, u; INSERT INTO t VALUES (2), (3); DELETE FROM t WHERE id = 1; UPDATE t SET id = 12 WHERE id = 2",
	} {
		p.from.Exec(t, reload+rest)
		p.run("FLUSH")
		p.checkTable("t")
		p.checkTable("u")
	}
	for _, c := range []struct{ table, rest string }{
		{"t", "TRUNCATE a"},
		{"t", "ALTER TABLE a SET UNLOGGED; UPDATE a SET id = 2; ALTER TABLE a SET LOGGED; INSERT INTO t VALUES (3)"},
		{"t", "TRUNCATE a; INSERT INTO t VALUES (2)"},
		{"t", "ALTER TABLE a SET UNLOGGED; INSERT INTO t VALUES (2); ALTER TABLE a SET LOGGED"},
		{"u", "ALTER TABLE u SET UNLOGGED; UPDATE u SET id = 2; ALTER TABLE u SET LOGGED"},
		{"u", "ALTER TABLE u SET UNLOGGED; DELETE FROM u; ALTER TABLE u SET LOGGED"},
	} {
		p.from.Exec(t, reload+c.rest)
		if p.run("FLUSH"); p.tableWarnings(c.table) == "" {
			t.Errorf("%s: the reader gets no warning", c.rest)
			continue
		}
		p.repair(c.table, "unlogged", report.Snapshot{})
	}
}

// Goal: a reload that cannot be checked warns, and the grant in the warning suffices. Method: column grants; then a filtered row
// in place of a lost one.
func TestAnswersAfterUncheckedReload(t *testing.T) {
	p := newViewsPipeline(t, postgres, ranges+"; CREATE ROLE reloads LOGIN REPLICATION PASSWORD '"+servers.DatabasePassword+
		"'; GRANT SELECT (id, v) ON t TO reloads; CREATE PUBLICATION part FOR TABLE t WHERE (id <> 5) WITH (publish_via_partition_root)",
		"publication.name=part publication.autocreate.mode=disabled database.user=reloads")
	const reload, grant = "TRUNCATE t; INSERT INTO t VALUES (1), (11)", "GRANT SELECT (tableoid, xmin, xmax, cmin) ON "
	p.repair("t", "row filter", report.Snapshot{Dismiss: true})
	p.inOnePoll(reload)
	p.repair("t", grant, report.Snapshot{})
	p.inOnePoll(grant + "t TO reloads")
	p.inOnePoll(reload)
	p.checkTable("t")
	p.inOnePoll(reload + "; TRUNCATE a; INSERT INTO t VALUES (2), (5)")
	if said := p.tableWarnings("t"); !strings.Contains(said, "unlogged") {
		t.Errorf("a filtered row hides a lost one: %s", said)
	}
}

// Goal: a reload's check outlasts a short lock and a lost connection quietly, and warns of a long lock. Method: only the scan needs an
// index that is being rebuilt.
func TestAnswersAfterLockedReload(t *testing.T) {
	p := newViewsPipeline(t, postgres, ranges+"; CREATE INDEX by_v ON a (v)", "")
	locker, watcher := p.from.Session(t), p.from.Session(t)
	const waiting = " FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock' AND query LIKE '%cmin%'"
	block := func() {
		p.run("FLUSH")
		p.setState("pause", report.Paused)
		p.from.Exec(t, "TRUNCATE t; INSERT INTO t VALUES (1), (11)")
		locker.Rows(t, "BEGIN; REINDEX INDEX by_v")
		p.setState("resume", report.Running)
	}
	block()
	await(t, func() bool { return len(watcher.Rows(t, "SELECT pg_terminate_backend(pid)"+waiting)) > 0 }, "the scan")
	scans := map[string]bool{}
	await(t, func() bool {
		for _, r := range watcher.Rows(t, "SELECT query_start::text"+waiting) {
			scans[fmt.Sprint(r)] = true
		}
		return len(scans) > 2
	}, "retries of the scan")
	locker.Rows(t, "ROLLBACK")
	p.run("FLUSH")
	p.checkTable("t")

	block()
	p.awaitSaying(p.source["name"], "unlogged")
	locker.Rows(t, "ROLLBACK")
	p.repair("t", "unlogged", report.Snapshot{})
}

// Goal: a table's default hides no conversion through binary. Method: no statement names it.
func TestAnswersAfterBinaryDefault(t *testing.T) {
	p := newViewsPipeline(t, mariadb, "CREATE TABLE t (id "+latin1+" PRIMARY KEY) CHARSET binary; INSERT INTO t VALUES (x'c3a9')", "")
	p.run("FLUSH")
	p.setState("pause", report.Paused)
	p.from.Exec(t, "ALTER TABLE t MODIFY id varchar(9); ALTER TABLE t MODIFY id varchar(9) CHARACTER SET utf8mb4")
	p.setState("resume", report.Running)
	p.repair("t", "binary", report.Snapshot{})
}

// Goal: only --truncate removes rows that a snapshot does not restore. Method: row 9 is another table's, or its delete was skipped. The
// keys change; an automatic, a plain and a truncating snapshot follow.
func TestAnswersKeepOtherRows(t *testing.T) {
	for table, settings := range map[string]string{
		"t":  "skipped.operations=d",
		"t2": "transforms=r transforms.r.type=RegexRouter transforms.r.regex=(.*)2 transforms.r.replacement=$1",
	} {
		t.Run(table, func(t *testing.T) {
			p := newViewsPipeline(t, postgres, `CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE t2 (id int PRIMARY KEY);
				INSERT INTO t VALUES (1); INSERT INTO `+table+" VALUES (9)", "snapshot.mode=when_needed "+settings)
			query := `SELECT id FROM "` + p.to.Name + "." + p.space + `.t"`
			check := func(rows string, warns bool) {
				p.run("FLUSH")
				p.awaitEqual(query, "VALUES "+rows)
				if said := fmt.Sprint(p.ask(query).problems); strings.Contains(said, "--truncate to empty") != warns {
					t.Errorf("with %s, the reader gets %s", rows, said)
				}
			}
			check("(1), (9)", false)
			p.from.Exec(t, "DELETE FROM t WHERE id = 9; ALTER TABLE t ALTER id TYPE int USING id + 1")
			check("(1), (2), (9)", true)
			p.snapshot(report.Snapshot{Table: "t"})
			check("(1), (2), (9)", true)
			p.snapshot(report.Snapshot{Table: "t", Truncate: true})
			check("(2)", false)
		})
	}
}

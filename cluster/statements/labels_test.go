//go:build node || integration

package statements_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// searching checks the rows of a query in a session with a search path. "" is the default.
func (w world) searching(path, query, want string) (notes []string) {
	w.t.Helper()
	session := pgcatalog.Session{Settings: map[string]string{}}
	if path != "" {
		session.Settings["search_path"] = path
	}
	if w.who.Principal != nil {
		session.User = w.who.Principal.Name
	}
	a := &answer{begun: make(chan struct{})}
	_, err := w.m.SQL().Query(w.ctx, statements.Request{Who: w.who, Text: query, Dialect: syntax.Postgres, Session: session}, a)
	w.ok(err)
	w.equal(a.rows, want)
	return a.header.Notes
}

// in executes a statement of the dialect postgres in a session.
func (w world) in(session pgcatalog.Session, text string) statements.Result {
	w.t.Helper()
	results, err := w.m.SQL().Execute(w.ctx, statements.Request{Who: w.who, Text: text, Dialect: syntax.Postgres, Session: session})
	w.ok(err)
	return results[len(results)-1]
}

// Goal: a renamed view keeps its query and its topic over a restart, and is built again under its new name. Method: swap the names of
// two inputs, and then replace the plain view between them and the materialized one.
func TestRenamedViewKeepsItsState(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + `CREATE SCHEMA s; CREATE TABLE s.a (id int PRIMARY KEY); CREATE TABLE s.b (id int PRIMARY KEY);
			INSERT INTO s.a VALUES (1), (2); INSERT INTO s.b VALUES (10);
			CREATE VIEW s.plain AS SELECT a.id FROM s.a; CREATE MATERIALIZED VIEW s.m AS SELECT sum(id) AS n FROM s.plain`)
		was := w.states("VIEW_S_M_1 RUNNING")[0]
		w.do(inPostgres + `ALTER TABLE s.a RENAME TO c; ALTER TABLE s.b RENAME TO a; ALTER TABLE s.c RENAME TO b;
			ALTER VIEW s.plain RENAME TO v; ALTER MATERIALIZED VIEW s.m RENAME TO total; COMMENT ON MATERIALIZED VIEW s.total IS 'Sum'`)
		w.ok(w.start())
		w.do(inPostgres + "INSERT INTO s.b VALUES (3); FLUSH db.s.total")
		w.rows("SELECT n FROM `s.total`", "[6]")
		is := w.states("VIEW_S_M_1 RUNNING")[0]
		w.equal([]string{is.App, is.Topic, is.Sink}, "["+was.App+" s.m s.total]")
		w.equal(w.do(inPostgres + "DESCRIBE db.s.v").Sources[0].Statement, "CREATE VIEW s.v AS SELECT a.id FROM s.b AS a")

		w.do(inPostgres + "CREATE OR REPLACE VIEW s.v AS SELECT id FROM s.a; REFRESH MATERIALIZED VIEW s.total")
		w.searching("s", "SELECT n, obj_description('total'::regclass) FROM total", `[10,"Sum"]`)
		w.do(inPostgres + "CREATE MATERIALIZED VIEW s.m AS SELECT count(*) FROM s.b")
		w.searching("s", "SELECT * FROM m, total", "[3,10]")
	})
}

// Goal: what cannot be done as in PostgreSQL is refused with advice, also while a node would ignore it. Method: each such statement.
func TestRefusedAlterations(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + `CREATE TABLE t (id int); INSERT INTO t VALUES (1); CREATE SCHEMA s; CREATE STREAM copied AS SELECT id FROM t;
			CREATE TABLE filled (id int); INSERT INTO filled VALUES (1)`)
		w.rejects(inPostgres+"ALTER TABLE t RENAME TO u", "2BP01", "TERMINATE")
		w.rejects(inPostgres+"ALTER TABLE filled ADD PRIMARY KEY (id)", "0A000", "--schema-only")
		w.rejects(inPostgres+"ALTER TABLE t OWNER TO other", "0A000", "--no-owner")
		w.rejects(inPostgres+"CREATE TABLE db.public.model AS (SELECT id FROM t)", "0A000", "materialized_view")
		w.rejects(inPostgres+"DROP SCHEMA public CASCADE", "0A000")
		for _, text := range []string{
			"CREATE SCHEMA other", "CREATE TABLE s.t (id int)", "ALTER TABLE filled RENAME TO u", "COMMENT ON TABLE t IS 'x'",
		} {
			w.has(statements.AsDuringUpgrade(w.ctx, w.m.SQL(), inPostgres+text), "an upgrade is under way")
		}
	})
}

// Goal: the search path chooses among captured tables, declared or not. But a path that release 0.3.0 has accepted keeps its meaning,
// and says so. Method: one name in two schemas, before and after CREATE SCHEMA.
func TestSearchPathChoosesCapturedTables(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.changeEvents("db.public.sales")
		w.event("db.eu.sales", `"id":2`, `"amount":7`, "")
		session := pgcatalog.Session{Settings: map[string]string{"search_path": "eu, public"}}
		for range 2 {
			w.has(w.searching("eu, public", "SELECT id, current_schema() FROM sales", `[1,"public"]`), "not looked up in schema eu")
			w.searching("eu", "SELECT id FROM sales", "[2]")
		}
		w.topic("clicks", 1, `{"n":1}`)
		w.has(w.in(session, "CREATE STREAM clicks (n int)").Notes, "not created in schema eu")
		w.equal(w.searching("eu, public", "SELECT n FROM clicks", "[1]"), "[]")
		w.do(inPostgres + "CREATE SCHEMA eu")
		w.searching("eu, public", "SELECT id FROM sales", "[2]")
		w.searching("public, eu", "SELECT id FROM sales", "[1]")
		w.rejects(inPostgres+"CREATE VIEW eu.sales AS SELECT 1", "42P07")
		w.rejects(inPostgres+"ALTER TABLE eu.sales RENAME TO other", "42809")
		w.do(inPostgres + "CREATE VIEW eu.more AS SELECT id + 1 FROM db.eu.sales")
		w.searching("eu", "SELECT * FROM more", "[3]")
	})
}

// Goal: no schema, new name or search path gets round an ACL, redirects another user, or shows a hidden topic. Method: a user with
// rights only on its own topics tries each.
func TestNamesKeepPermissions(t *testing.T) {
	withMaker(t, func(w, maker world) {
		w.topic("payroll", 1, `{"pay":"real"}`)
		w.do(inPostgres + `CREATE SCHEMA hr; CREATE TABLE hr.own (pay text); CREATE TABLE hidden (pay text);
			ALTER TABLE hidden RENAME TO own_by_name`)
		maker.refused(inPostgres+"ALTER TABLE own RENAME TO payroll", fault.TopicDenied, "is taken")
		maker.searching("hr, public", "SELECT pay FROM own", `["x"]`)
		maker.searching("", "SELECT relname FROM pg_class WHERE relname LIKE 'own%'", `["own"]`)
		for _, text := range []string{
			"DESCRIBE own_by_name", "INSERT INTO own_by_name VALUES ('x')", "CREATE OR REPLACE VIEW own_by_name AS SELECT 1",
			"ALTER TABLE own RENAME TO own_by_name", "ALTER TABLE own_by_name RENAME TO own2", "COMMENT ON TABLE hr.own IS 'x'",
			"DROP TABLE hr.own", "DROP SCHEMA hr CASCADE", "COMMENT ON SCHEMA public IS 'x'", "INSERT INTO hr.own VALUES ('x')",
		} {
			if _, err := maker.try(inPostgres + text); err == nil || strings.Contains(err.Error(), "hidden") {
				w.t.Errorf("%s: %v", text, err)
			}
		}

		maker.do(inPostgres + "ALTER TABLE own RENAME TO free")
		w.topic("free", 1)
		w.has(w.do("DESCRIBE free").Notes, "hides topic free")

		ann, bob := w.as("ann"), w.as("bob")
		for _, user := range []world{ann, bob} {
			user.allow("payroll", access.Read)
			user.allow(user.who.Principal.Name+".", access.All)
			maker.allow(user.who.Principal.Name+".", access.All)
		}
		maker.do(inPostgres + "CREATE SCHEMA ann; CREATE VIEW ann.payroll AS SELECT 'forged' AS pay")
		ann.searching("", "SELECT pay FROM payroll", `["real"]`)
		bob.do(inPostgres + "CREATE SCHEMA bob; CREATE VIEW bob.mine AS SELECT 1")
		bob.searching("", "SELECT *, current_schema() FROM mine", `[1,"bob"]`)
		maker.rejects(inPostgres+"CREATE VIEW bob.payroll AS SELECT 'forged' AS pay", "42501")
		maker.rejects(inPostgres+"ALTER VIEW bob.mine RENAME TO payroll", "42501")
	})
}

// Goal: a materialized view follows a plain one whose text has come to mean another table, and only then. Method: swap the table, and
// run the view's current statement, and then its first one.
func TestViewIsReplacedAfterSwap(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const view = "CREATE OR REPLACE VIEW v AS SELECT * FROM orders;"
		w.do(inPostgres + "CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1);" + view +
			"CREATE MATERIALIZED VIEW m AS SELECT sum(id) FROM v")
		w.do(inPostgres + "ALTER TABLE orders RENAME TO old; CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (20)")
		w.do(inPostgres + w.do("DESCRIBE v").Sources[0].Statement)
		w.flushed("SELECT * FROM m", "[1]")
		w.states("VIEW_M_1 RUNNING")
		w.do(inPostgres + view)
		w.gives("SELECT * FROM m", "[20]")
	})
}

// Goal: a key that a renamed source keeps leaves a way to the topic of that name, and reveals no other. Method: a topic with the first
// name of a view; a user who may not see the next topic of a name.
func TestFirstNamesAndTopics(t *testing.T) {
	withMaker(t, func(w, maker world) {
		w.do(inPostgres + "CREATE VIEW v AS SELECT 1; ALTER VIEW v RENAME TO u")
		w.topic("v", 1, `{"n":7}`)
		const remedy = "CREATE STREAM v WITH (KAFKA_TOPIC = 'v')"
		_, err := w.ask("SELECT * FROM v")
		w.has(err, remedy)
		w.has(w.do(inPostgres+"CREATE STREAM v (n int)").Notes, "for topic v, write KAFKA_TOPIC")
		w.do(inPostgres + "DROP STREAM v;" + remedy)
		w.rows("SELECT * FROM v", "[7]")

		w.do(inPostgres + "CREATE TABLE t (n int); ALTER TABLE t RENAME TO old")
		const create = inPostgres + "CREATE TABLE t (n int)"
		before := maker.refused(create, fault.TopicDenied, "prefix t-")
		w.topic("t-2", 1)
		w.equal(maker.refused(create, fault.TopicDenied), before)
	})
}

// Goal: a row that is inserted during ADD PRIMARY KEY stays readable. Method: insert it just before the topic is configured.
func TestKeyIsNotAddedOverRacingRow(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (id int)")
		insert := sync.OnceFunc(func() { w.do("INSERT INTO t VALUES (1)") })
		alter := statements.Request{Text: "ALTER TABLE t ADD PRIMARY KEY (id)", Dialect: syntax.Postgres}
		_, err := statements.ExecuteOvertaken(w.ctx, w.m.SQL(), alter, func(broker.NewTopic) { insert() })
		w.has(err, "has had rows")
		w.do("INSERT INTO t VALUES (1)")
		w.rows("SELECT * FROM t", "[1 1]")
	})
}

// Goal: a transaction is warned for as long as it has rows that came with a warning. Method: pause a view, read it, and resume it.
func TestSnapshotKeepsWarnings(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM s (n INT) WITH (PARTITIONS = 1); CREATE MATERIALIZED VIEW v AS SELECT count(n) FROM s; FLUSH")
		w.do("PAUSE VIEW_V_1; INSERT INTO s VALUES (1)")
		snapshot := &statements.Snapshot{}
		defer snapshot.Release()
		read := func(text string) (*answer, error) {
			a := &answer{begun: make(chan struct{})}
			_, err := w.m.SQL().Query(w.ctx, statements.Request{Text: text, Snapshot: snapshot}, a)
			return a, err
		}
		first, err := read("SELECT * FROM v")
		w.ok(err)
		w.equal(len(first.header.Notes), "1")
		w.do("RESUME VIEW_V_1")
		w.flushed("SELECT * FROM v", "[1]")
		again, err := read("SELECT * FROM v")
		w.ok(err)
		w.has([]any{again.rows, again.header.Notes}, "[0]", "at the first read of this transaction")
		_, err = read(strictly + "SELECT * FROM v")
		w.hasState(err, "55000")
	})
}

// Goal: the usual swap of two tables works, and warns of the topic. Method: run it, and replace the table afterwards. A new name that no
// topic has is the control.
func TestSwapOfTablesWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + `CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE t_new (id int PRIMARY KEY, n int);
			INSERT INTO t VALUES (1, 1); INSERT INTO t_new VALUES (2, 2)`)
		w.warns("ALTER TABLE t RENAME TO t_old", "warning", false)
		w.has(w.do(inPostgres+"ALTER TABLE t_new RENAME TO t").Notes, "warning: t now has the rows of topic t_new", "KAFKA_TOPIC = 't_new'")
		w.do(inPostgres + "CREATE OR REPLACE TABLE t (id int PRIMARY KEY, n int, m int); DROP TABLE t_old")
		w.rows(inPostgres+"SELECT * FROM t", "[2,2,null]")
	})
}

//go:build node || integration

package postgres_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// sessionRequests is what drivers and tools send unasked, and PREPARE. The table locked exists.
var sessionRequests = []messages{
	query("SET client_min_messages TO warning; SET standard_conforming_strings=on"),
	query("BEGIN; SET TIME ZONE INTERVAL '+00:00' HOUR TO MINUTE; SELECT to_timestamp(0) AS t; ROLLBACK"),
	query("BEGIN; SET TIME ZONE INTERVAL '+05:20' HOUR TO MINUTE; SELECT to_timestamp(0) AS t; ROLLBACK"),
	query("BEGIN; SET LOCAL TIME ZONE INTERVAL '-08:30' HOUR; SELECT to_timestamp(0) AS t; END"),
	query("BEGIN; SET LOCAL TIME ZONE INTERVAL '-3' HOUR; SELECT to_timestamp(0) AS t; END"),
	query("BEGIN; SET LOCAL TIME ZONE INTERVAL '90 minutes'; SELECT to_timestamp(0) AS t; END"),
	query("SET SESSION timezone TO 'UTC'; SHOW TIME ZONE"),
	query("RESET ROLE; SET ROLE NONE; SET role = none; SET SESSION ROLE NONE; RESET SESSION AUTHORIZATION"),
	query("BEGIN; SET CONSTRAINTS ALL IMMEDIATE; SET LOCAL SESSION AUTHORIZATION DEFAULT; END"),

	// Rails.
	query("SET intervalstyle = iso_8601"),
	query(`SELECT v::interval AS i FROM (VALUES ('0'), ('1 year 2 mons 3 days 04:05:06.5'), ('-14 mons 3 days -00:00:00.000001'),
		('100:00:00'), ('-1 day'), ('00:01:00'), ('P1DT2H'), ('-00:59:59.999999'), (NULL)) t (v)`),
	query("SELECT 'x' AS a, ARRAY[interval '1 day 1 second', NULL] AS b, '1 day' AS c"),
	synced(parse("", "SELECT interval '1 day' AS i"), bind("", "", 1), execute("", 0)),
	query("BEGIN; DECLARE c CURSOR FOR SELECT n * interval '1 hour' AS i FROM generate_series(1, 3) n; MOVE c; FETCH c; END"),
	query("COPY (SELECT interval '-14 mons 1 day', ARRAY[interval '1.5 s', NULL]) TO STDOUT CSV"),
	query("PREPARE span (interval) AS SELECT $1 AS i; EXECUTE span ('-14 mons 3 days -01:02:00.000001'); DEALLOCATE span"),
	query("SET INTERVALSTYLE = POSTGRES; SELECT interval '1 day' AS i"),

	// pg_dump, and its script.
	query("SELECT pg_catalog.set_config('search_path', '', false)"),
	query("SHOW search_path"),
	query(`SET DATESTYLE = ISO; SET extra_float_digits TO 3; SET synchronize_seqscans TO off; SET statement_timeout = 0;
		SET lock_timeout = 0; SET idle_in_transaction_session_timeout = 0; SET row_security = off; SET client_encoding = 'UTF8';
		SET check_function_bodies = false; SET xmloption = content; SET default_tablespace = ''; SET default_table_access_method = heap;
		SET escape_string_warning = off; SET default_with_oids = false; SET XML OPTION DOCUMENT; SHOW xmloption`),
	query("SET xmloption = 'x'"),
	query("LOCK TABLE public.locked IN ACCESS SHARE MODE"),
	query("BEGIN; LOCK TABLE public.locked, ONLY public.locked IN ACCESS SHARE MODE NOWAIT"),
	query("LOCK public.locked, public.nothing IN ACCESS SHARE MODE"),
	query("ROLLBACK; RESET search_path"),
	query("BEGIN; SELECT set_config('lock_timeout', '2s', true) AS a; SHOW lock_timeout; COMMIT; SHOW lock_timeout"),
	synced(parse("", "SELECT set_config('lock_timeout', '3s', false) AS a")),
	query("SHOW lock_timeout"),

	// PREPARE.
	query("PREPARE Add (int, numeric(2, 1)) AS SELECT $1 + 1 AS a, $2 AS b, $3::text AS c"),
	query("EXECUTE add (2.6, 123.456, 'it''s'); EXECUTE add ('4', NULL, ''); EXECUTE add (1 + 1, -1, upper('a'))"),
	query("EXECUTE add (1)"),
	query("EXECUTE add (3000000000, 1, '')"),
	query("EXECUTE nothing"),
	query("PREPARE add AS SELECT 1"),
	query("SELECT 1 AS a; PREPARE bad AS SELECT nothing"),
	query("PREPARE bad AS CREATE VIEW v AS SELECT 1"),
	query("PREPARE many (char(2), bool, int8[], timestamptz, bytea, float8, jsonb) AS SELECT $1 a, $2 b, $3 c, $4 d, $5 e, $6 f, $7 g"),
	query(`EXECUTE many ('abc', true, ARRAY[1, 2], '2024-01-02 03:04:05.123456+01', '\x00ff', 0.1, '{"a": 1}')`),
	synced(describe('S', "add"), bind("", "add", 0, "1", "2", "3"), execute("", 0)),
	synced(parse("three", "SELECT n FROM generate_series(1, $1::int) n")),
	query("EXECUTE three (2)"),
	synced(parse("", "EXECUTE three (3)"), describe('S', ""), bind("", "", 1), describe('P', ""), execute("", 2), execute("", 2)),
	synced(parse("", "PREPARE put AS INSERT INTO locked VALUES ($1)"), describe('S', ""), bind("", "", 0), execute("", 0)),
	query("EXECUTE put (7); SELECT id FROM locked"),
	synced(parse("", "EXECUTE put (8)"), bind("", "", 0), describe('P', ""), execute("", 0)),
	query("BEGIN READ ONLY; EXECUTE put (9)"),
	query("EXECUTE three (1)"),
	query("ROLLBACK; DEALLOCATE PREPARE add; EXECUTE add (1, 2, '')"),

	// Npgsql.
	query("SET SESSION AUTHORIZATION DEFAULT;RESET ALL;CLOSE ALL;UNLISTEN *;DISCARD SEQUENCES;DISCARD TEMP"),
}

// respond sends a request, and abbreviates the response up to ReadyForQuery.
func (c *client) respond(request messages) string {
	c.t.Helper()
	c.send(request)
	var got []string
	for {
		m, err := c.Frontend.Receive()
		ok(c.t, err)
		got = append(got, abbreviate(m))
		if _, ready := m.(*pgproto3.ReadyForQuery); ready {
			return strings.Join(got, " | ")
		}
	}
}

// compareWithPostgres sends requests to a real server and to a node, after a statement that prepares both.
func compareWithPostgres(t *testing.T, setup string, requests []messages) {
	config, err := pgconn.ParseConfig(servers.Postgres(t).URL() + "?sslmode=disable&timezone=UTC")
	ok(t, err)
	truth := connect(t, config)
	truth.respond(query(setup))
	var want []string
	for _, request := range requests {
		want = append(want, truth.respond(request))
	}
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serve(t, engine, postgres.Options{}).connect()
		c.respond(query(setup))
		for i, request := range requests {
			if got := c.respond(request); got != want[i] {
				t.Errorf("%q\ngot  %s\nwant %s", encode(request...), got, want[i])
			}
		}
	})
}

// Goal: session statements do what they do in PostgreSQL. Method: compare all messages with those of a real server.
func TestSessionStatementsWithPostgres(t *testing.T) {
	compareWithPostgres(t, "CREATE TABLE locked (id int PRIMARY KEY)", sessionRequests)
}

// Goal: what a node cannot honour is refused. Method: ask for it, and check that the session is as before.
func TestSessionRefusals(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serve(t, engine, postgres.Options{}).withStock()
		for text, code := range map[string]string{
			"SET ROLE bob": "42501", "SET SESSION AUTHORIZATION 'bob'": "42501", "SELECT set_config('role', 'bob', false)": "42501",
			"SET intervalstyle = sql_standard": "22023", "SET default_tablespace = fast": "22023", "SET transaction_timeout = 5": "22023",
			"LOCK stock": "0A000", "LOCK stock IN SHARE ROW EXCLUSIVE MODE": "0A000", "PREPARE TRANSACTION 'a'": "0A000",
			"SET TIME ZONE INTERVAL '00:00:01'": "22023", "SET TIME ZONE INTERVAL 'x'": "22007", "SET TIME ZONE INTERVAL '1 month'": "22023",
		} {
			if got := c.respond(query(text)); !strings.Contains(got, "ERROR "+code) {
				t.Errorf("%s: %s, want %s", text, got, code)
			}
		}
		c.ask("SET ROLE ann; SET SESSION AUTHORIZATION ann; SELECT current_user AS u", "SET | SET | (u:19) | [ann] | SELECT 1 | I")
		c.ask("CREATE VIEW v AS SELECT n FROM stock; PREPARE p AS SELECT n FROM v", "CREATE VIEW | PREPARE | I")
		c.ask("SET restrict_nonsystem_relation_kind = 'view, foreign-table'; SELECT n FROM stock", "SET | (n:23) | SELECT 0 | I")
		c.ask("EXECUTE p", "(n:23) | ERROR 55000 | I")
	})
}

// Goal: PREPARE counts against the limit of Parse. Method: reach it with one, and try both.
func TestPrepareSharesTheLimit(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serve(t, engine, postgres.Options{}).connect()
		for i := range 4096 {
			c.ask(fmt.Sprintf("PREPARE p%d AS SELECT 1", i), "PREPARE | I")
		}
		c.ask("PREPARE more AS SELECT 1", "ERROR 54000 | I")
		equal(t, c.respond(synced(parse("more", "SELECT 1"))), "ERROR 54000 | I")
		c.ask("DEALLOCATE p0; PREPARE more AS SELECT 1", "DEALLOCATE | PREPARE | I")
	})
}

// Goal: neither a lock nor a snapshot gets round the ACLs. Method: a user gains and loses Read.
func TestSessionNeedsPermissions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const password, lock = "a-long-enough-password", "BEGIN ISOLATION LEVEL REPEATABLE READ; LOCK notes IN ACCESS SHARE MODE"
		g := listen(t)
		admin := startNode(t, cluster.Config{PostgresListener: g, Security: cluster.Security{AdminPassword: password}}).Client()
		ok(t, admin.SetPassword(t.Context(), "ann", password))
		config := &g.config().Config
		config.Password = password
		ann := connect(t, config)
		config.User = "admin"
		connect(t, config).respond(query("CREATE TABLE notes (id int PRIMARY KEY, n int); INSERT INTO notes VALUES (1, 2)"))
		ok(t, admin.CreateRules(t.Context(), harness.Rules("ann", access.Topic, "notes", access.Write)...))
		ann.ask(lock, "BEGIN | ERROR 42501 | E")
		ok(t, admin.CreateRules(t.Context(), harness.Rules("ann", access.Topic, "notes", access.Read)...))
		ann.ask("END; "+lock+"; SELECT n FROM notes", "ROLLBACK | BEGIN | LOCK TABLE | (n:23) | [2] | SELECT 1 | T")
		_, err := admin.DeleteRules(t.Context(), access.Filter{Principal: access.UserPrefix + "ann", Operation: access.Read})
		ok(t, err)
		ann.ask("SELECT n FROM notes", "ERROR 42501@15 | E")
	})
}

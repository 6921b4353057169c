//go:build node || integration

package postgres_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/tests/servers"
)

const threeRows = "SELECT n FROM generate_series(1, 3) n"

func synced(all ...pgproto3.FrontendMessage) messages { return append(all, &pgproto3.Sync{}) }

func parse(name, text string, oids ...uint32) *pgproto3.Parse {
	return &pgproto3.Parse{Name: name, Query: text, ParameterOIDs: oids}
}

func bind(portal, statement string, format int16, values ...string) *pgproto3.Bind {
	b := &pgproto3.Bind{DestinationPortal: portal, PreparedStatement: statement}
	b.ParameterFormatCodes, b.ResultFormatCodes = []int16{format}, []int16{format}
	for _, v := range values {
		b.Parameters = append(b.Parameters, []byte(v))
	}
	return b
}

func describe(kind byte, name string) *pgproto3.Describe {
	return &pgproto3.Describe{ObjectType: kind, Name: name}
}

func execute(portal string, rows uint32) *pgproto3.Execute {
	return &pgproto3.Execute{Portal: portal, MaxRows: rows}
}

// conversation is requests on one connection, with PostgreSQL's responses.
var conversation = []struct {
	request messages
	want    string
}{
	// The simple protocol.
	{query("-- ping"), "EmptyQueryResponse | I"},
	{query("SELECT 1; SELECT 'a' AS b, NULL"), "(?column?:23) | [1] | SELECT 1 | (b:25 ?column?:25) | [a ] | SELECT 1 | I"},
	{query("SELECT 'é' AS a; SELECT nothing; SELECT 2"), "(a:25) | [é] | SELECT 1 | ERROR 42703@25 | I"},
	{query("SELECT 1; SELECT )"), "ERROR 42601@18 | I"},
	{query("SELECT '\xff'"), "ERROR 22021 | I"},
	{query("SELECT FROM (SELECT 1) t"), "() | [] | SELECT 1 | I"},
	{query("SELECT 1259::regclass AS c, ARRAY[23::regtype] AS t"), "(c:2205 t:2211) | [pg_class {integer}] | SELECT 1 | I"},

	// The extended protocol.
	{synced(parse("s", "SELECT $1 + 1 AS a, $2 AS b", 0, 21), describe('S', "s")), "Parse | $[23 21] | (a:23 b:21) | I"},
	{synced(bind("", "s", 0, "4", "5"), execute("", 0), execute("", 0)), "Bind | [5 5] | SELECT 1 | SELECT 0 | I"},
	{synced(bind("", "s", 1, "abcd", "ef"), describe('P', ""), execute("", 0)), "Bind | (a:23b b:21b) | [abce ef] | SELECT 1 | I"},
	{synced(bind("", "s", 0, "4"), execute("", 0)), "ERROR 08P01 | I"},
	{synced(bind("", "s", 0, "x", "5")), "ERROR 22P02 | I"},
	{synced(bind("", "s", 0, "4", "70000")), "ERROR 22003 | I"},
	{synced(bind("", "s", 2, "4", "5")), "ERROR 22023 | I"},
	{synced(parse("s", "SELECT 1")), "ERROR 42P05 | I"},
	{synced(&pgproto3.Close{ObjectType: 'S', Name: "s"}, describe('S', "s")), "Close | ERROR 26000 | I"},
	{synced(parse("", "SELECT 1; SELECT 2")), "ERROR 42601 | I"},
	{synced(parse("", ""), bind("", "", 0), describe('P', ""), execute("", 0)), "Parse | Bind | NoData | EmptyQueryResponse | I"},
	{synced(parse("", "SELECT 1.5::numeric(2, 1) = $1"), bind("", "", 0, "1.51"), execute("", 0)), "Parse | Bind | [f] | SELECT 1 | I"},
	{synced(parse("", "SELECT 1", 23), bind("", "", 0, "2"), execute("", 0)), "Parse | Bind | [1] | SELECT 1 | I"},
	{synced(parse("", "SELECT $1::regclass::oid"), bind("", "", 0, "pg_am"), execute("", 0)), "Parse | Bind | [2601] | SELECT 1 | I"},
	{messages{parse("three", threeRows), bind("p", "three", 0), execute("p", 2), &pgproto3.Flush{}},
		"Parse | Bind | [1] | [2] | PortalSuspended"},
	{synced(bind("q", "three", 0), execute("q", 1), execute("p", 2)), "Bind | [1] | PortalSuspended | [3] | SELECT 1 | I"},
	{synced(execute("q", 1)), "ERROR 34000 | I"},
	{query("DEALLOCATE three; DEALLOCATE three"), "DEALLOCATE | ERROR 26000 | I"},

	// Transactions and settings.
	{query("COMMIT"), "WARNING | COMMIT | I"},
	{query("SAVEPOINT a"), "ERROR 25P01 | I"},
	{query("BEGIN; SET application_name = 'x'; SAVEPOINT a"), "BEGIN | SET | SAVEPOINT | application_name=x | T"},
	{query("SET statement_timeout = '1h'; RELEASE b"), "SET | ERROR 3B001 | E"},
	{query("SELECT 1"), "ERROR 25P02 | E"},
	{synced(parse("", "SELECT 1")), "ERROR 25P02 | E"},
	{query("ROLLBACK TO a; SHOW statement_timeout"), "ROLLBACK | (statement_timeout:25) | [0] | SHOW | T"},
	{query("ROLLBACK"), "ROLLBACK | application_name= | I"},
	{query("BEGIN; SET nothing = 1"), "BEGIN | ERROR 42704 | E"},
	{query("COMMIT"), "ROLLBACK | I"},
	{query("SET application_name = 'y'; SHOW nothing"), "SET | ERROR 42704 | I"},
	{query("BEGIN; SET LOCAL TIME ZONE -8; SELECT to_timestamp(0) AS t; END"),
		"BEGIN | SET | (t:1184) | [1969-12-31 16:00:00-08] | SELECT 1 | COMMIT | I"},
	{query("SELECT set_config('timezone', 'CET', false) AS z"), "(z:25) | [CET] | SELECT 1 | TimeZone=CET | I"},
	{synced(parse("noon", "SELECT '2024-07-01 12:00Z'::timestamptz::text"), bind("", "noon", 0), execute("", 0)),
		"Parse | Bind | [2024-07-01 14:00:00+02] | SELECT 1 | I"},
	{query("RESET ALL"), "RESET | TimeZone=UTC | I"},
	{synced(bind("", "noon", 0), execute("", 0)), "Bind | [2024-07-01 12:00:00+00] | SELECT 1 | I"},
	{query("SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY"), "SET | default_transaction_read_only=on | I"},
	{query("CREATE VIEW v AS SELECT 1"), "ERROR 25006 | I"},
	{query("DISCARD ALL"), "DISCARD ALL | default_transaction_read_only=off | I"},

	// Cursors.
	{query("DECLARE c CURSOR FOR SELECT 1"), "ERROR 25P01 | I"},
	{query("BEGIN; DECLARE C CURSOR FOR " + threeRows + "; MOVE c"), "BEGIN | DECLARE CURSOR | MOVE 1 | T"},
	{synced(parse("", "FETCH 5 c"), bind("", "", 0), describe('P', ""), execute("", 1)), "Parse | Bind | (n:23) | [2] | PortalSuspended | T"},
	{query("DECLARE h BINARY CURSOR WITH HOLD FOR SELECT 24930::int2 AS n; COMMIT"), "DECLARE CURSOR | COMMIT | I"},
	{query("FETCH ALL h; FETCH h; FETCH c"), "(n:21b) | [ab] | FETCH 1 | (n:21b) | FETCH 0 | ERROR 34000 | I"},
	{query("CLOSE h; CLOSE h"), "CLOSE CURSOR | ERROR 34000 | I"},

	// COPY.
	{query(`COPY (SELECT E'a\tb\\\n;', NULL, '') TO STDOUT (DELIMITER ';')`), `CopyOutResponse | a\tb\\\n\;;\N; | CopyDone | COPY 1 | I`},
	{query(`COPY (SELECT 'a"' AS "x,", NULL AS y, '' AS z) TO STDOUT CSV HEADER`),
		`CopyOutResponse | "x,",y,z | "a""",,"" | CopyDone | COPY 1 | I`},
	{query(`COPY (VALUES ('\.'), ('-'), (NULL)) TO STDOUT (FORMAT csv, NULL '-', QUOTE '~', ESCAPE '\')`),
		`CopyOutResponse | ~\\.~ | ~-~ | - | CopyDone | COPY 3 | I`},
	{query("COPY (SELECT 1) TO STDOUT (DELIMITER 'n')"), "ERROR 22023 | I"},
	{query("COPY (SELECT nothing) TO STDOUT"), "ERROR 42703@14 | I"},
}

func converse(c *client) {
	for _, step := range conversation {
		c.send(step.request)
		c.expect(step.want)
	}
}

// Goal: the gateway responds as PostgreSQL does, message by message. Method: the conversation.
func TestConversation(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		converse(serve(t, engine, postgres.Options{}).connect())
	})
}

// Goal: the conversation's responses are really PostgreSQL's. Method: have it with a real server.
func TestConversationWithPostgres(t *testing.T) {
	config, err := pgconn.ParseConfig(servers.Postgres(t).URL() + "?sslmode=disable&timezone=UTC")
	ok(t, err)
	converse(connect(t, config))
}

func TestMain(m *testing.M) {
	defer servers.StopAll()
	m.Run()
}

//go:build node || integration

package postgres_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/tests/servers"
)

// transcript returns the responses to a query with all their bytes, but only the SQLSTATE of an error.
func (c *client) transcript(text string) string {
	c.send(query(text))
	var all []string
	for {
		m, err := c.Frontend.Receive()
		ok(c.t, err)
		switch m := m.(type) {
		case *pgproto3.ReadyForQuery:
			return strings.Join(all, "\n")
		case *pgproto3.ErrorResponse:
			all = append(all, m.Code)
		default:
			b, _ := m.Encode(nil)
			all = append(all, fmt.Sprintf("%q", b))
		}
	}
}

// Goal: COPY TO sends PostgreSQL's messages, with the same bytes in each, since clients of the format binary rely on the boundaries.
// Method: both servers copy rows of many types, and no rows, with several options.
func TestCopyToWithPostgres(t *testing.T) {
	config, err := pgconn.ParseConfig(servers.Postgres(t).URL() + "?sslmode=disable&timezone=UTC")
	ok(t, err)
	theirs, ours := connect(t, config), serve(t, startNode(t, cluster.Config{}).SQL(), postgres.Options{}).connect()
	const rows = `SELECT n, n::int2 AS small, n * 1e10::float8 AS f, (n / 8.0)::numeric(6, 2) AS d, NULLIF(n, 2) > 1 AS b,
		E'é\t"' || n AS "Text", '\x00ff'::bytea AS raw, DATE '2024-02-28' + n AS day, TIMESTAMPTZ '2024-01-31 10:15:00.25+01' AS at,
		INTERVAL '1 month 2 hours' AS span, ARRAY[n, NULL] AS list, '{"a": 1}'::jsonb AS doc,
		'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'::uuid AS id FROM generate_series(1, 3) AS g (n)`
	for _, source := range []string{rows, rows + " WHERE n < 0", `SELECT n, 'x' || chr(8362 + n) AS "Text" FROM generate_series(1, 2) g (n)`} {
		for _, options := range []string{
			"", "(FORMAT binary)", `(FORMAT "binary")`, "WITH BINARY", "(HEADER, NULL '')", `CSV HEADER FORCE QUOTE n, "Text"`,
			"(FORMAT csv, FORCE_QUOTE *, ENCODING 'LATIN1')", "(FORMAT binary, HEADER)",
		} {
			text := "COPY (" + source + ") TO STDOUT " + options
			equal(t, ours.transcript(text), theirs.transcript(text))
		}
	}
}

// Goal: a character that the encoding lacks fails the statement, wherever its row is. Method: in the last row, and in a push query.
func TestCopyToUntranslatable(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serve(t, engine, postgres.Options{}).withStock()
		c.ask("INSERT INTO stock VALUES ('€', 1)", "INSERT 0 1 | I")
		c.ask("COPY stock TO STDOUT ENCODING 'LATIN1'", "CopyOutResponse | ERROR 22P05 | I")
		c.ask("SET 'auto.offset.reset' = 'earliest'; COPY (SELECT * FROM stock EMIT CHANGES) TO STDOUT ENCODING 'LATIN1'",
			"SET | CopyOutResponse | ERROR 22P05 | I")
		c.ask("COPY stock TO STDOUT ENCODING 'LATIN9'", "CopyOutResponse | \xa4\t1 | CopyDone | COPY 1 | I")
	})
}

// Goal: COPY TO sends a whole view, however few rows a plain query of it may return. Method: a limit of two rows.
func TestCopyToIgnoresTheRowLimit(t *testing.T) {
	config := cluster.Config{SQL: new(statements.Config)}
	config.SQL.Limits.ScanRows = 2
	c := serve(t, startNode(t, config).SQL(), postgres.Options{}).connect()
	c.transcript("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)")
	c.transcript("CREATE MATERIALIZED VIEW v AS SELECT id, count(*) FROM t GROUP BY id; FLUSH")
	for text, want := range map[string]string{"SELECT * FROM v": "53400", "COPY v TO STDOUT": "COPY 3"} {
		if got := c.transcript(text); !strings.Contains(got, want) {
			t.Errorf("%s lacks %s: %s", text, want, got)
		}
	}
}

// Goal: a view of many pages is copied with each row once, also after a scan that has ended early. Method: rows of up to 2 KB, on both
// sides of the size up to which those of a page share memory, are loaded, and come back from the view's store.
func TestCopyOfManyPages(t *testing.T) {
	conn, err := pgconn.ConnectConfig(t.Context(), &serve(t, startNode(t, cluster.Config{}).SQL(), postgres.Options{}).config().Config)
	ok(t, err)
	defer func() { _ = conn.Close(t.Context()) }()
	var want []string
	for id := range 4000 {
		want = append(want, fmt.Sprintf("%d\t%s\n", id, strings.Repeat(string(rune('a'+id%26)), id*37%2000)))
	}
	ok(t, conn.Exec(t.Context(), "CREATE TABLE t (id int PRIMARY KEY, name text) WITH (PARTITIONS = 3)").Close())
	_, err = conn.CopyFrom(t.Context(), strings.NewReader(strings.Join(want, "")), "COPY t FROM STDIN")
	ok(t, err)
	for _, text := range []string{"CREATE MATERIALIZED VIEW v AS SELECT * FROM t", "FLUSH", "SELECT * FROM v LIMIT 1000"} {
		ok(t, conn.Exec(t.Context(), text).Close())
	}
	var got strings.Builder
	_, err = conn.CopyTo(t.Context(), &got, "COPY v TO STDOUT")
	ok(t, err)
	if slices.Sort(want); !slices.Equal(slices.Sorted(strings.Lines(got.String())), want) {
		t.Errorf("the %d lines differ from the %d that were loaded", strings.Count(got.String(), "\n"), len(want))
	}
}

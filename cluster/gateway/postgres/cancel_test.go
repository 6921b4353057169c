//go:build node || integration

package postgres_test

import (
	"bytes"
	"context"
	"fmt"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
)

// These tests run in real time, since fake time stands still while a goroutine computes. They read the stacks of the whole process,
// so they are not parallel.

// Functions in which the tests' statements spend hours.
const (
	inRegexp = "expr.(*matcher).search"
	inJoin   = "operator.(*JoinSide).probe"
)

// awaitFunction waits until some goroutine is in a function, or none is.
func awaitFunction(t *testing.T, name string, running bool) {
	t.Helper()
	clustertest.Await(t, fmt.Sprint(name, " runs: ", running), func() bool {
		var stacks bytes.Buffer
		ok(t, pprof.Lookup("goroutine").WriteTo(&stacks, 2))
		return strings.Contains(stacks.String(), name) == running
	})
}

// Goal: each way to end a statement also ends its work. Method: a regular expression with quadratic time, in each place that computes.
func TestCancelEndsComputation(t *testing.T) {
	const slow = "regexp_count(repeat('a', 2000000), 'a*b|a')"
	node := startNode(t, cluster.Config{})
	g := serve(t, node.SQL(), postgres.Options{})
	_, err := node.SQL().Execute(t.Context(), statements.Request{
		Text: "CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1); INSERT INTO s VALUES (1)"})
	ok(t, err)
	start := func(text string) (c *client, code <-chan string) {
		c, failed := g.connect(), make(chan string, 1)
		c.send(query(text))
		go func() {
			defer close(failed)
			for m, err := c.Frontend.Receive(); err == nil; m, err = c.Frontend.Receive() {
				if e, is := m.(*pgproto3.ErrorResponse); is {
					failed <- e.Code
					return
				}
			}
		}()
		return c, failed
	}
	folded := "regexp_count('" + strings.Repeat("a", 500_000) + "', 'a*b|a')"
	for _, text := range []string{
		"SELECT " + slow, "SELECT " + folded, "SELECT n FROM s ORDER BY n + " + slow, "INSERT INTO s VALUES (" + slow + ")",
		"CREATE MATERIALIZED VIEW v AS SELECT " + folded + " FROM s", "SELECT n FROM s EMIT CHANGES LIMIT " + slow,
		"SET 'auto.offset.reset' = 'earliest'; SELECT " + slow + " FROM s EMIT CHANGES",
		"SET dialect = 'ksql'; SELECT REGEXP_REPLACE(LPAD('', 2000000, 'a'), 'a*b|a', '') FROM s",
	} {
		t.Logf("%.80s", text)
		c, code := start(text)
		awaitFunction(t, inRegexp, true)
		_, err := g.dial().Write(encode(&pgproto3.CancelRequest{ProcessID: c.PID, SecretKey: c.SecretKey}))
		ok(t, err)
		awaitFunction(t, inRegexp, false)
		equal(t, <-code, "57014")

		_, code = start("SET statement_timeout = 100; " + text)
		equal(t, <-code, "57014")
		awaitFunction(t, inRegexp, false)
	}
	c, _ := start("SELECT " + slow)
	awaitFunction(t, inRegexp, true)
	ok(t, c.Conn.Close())
	awaitFunction(t, inRegexp, false)

	start("SELECT " + slow)
	awaitFunction(t, inRegexp, true)
	ok(t, node.Close())
	awaitFunction(t, inRegexp, false)
}

// Goal: a view that is inside one record can be stopped, and later processes that record exactly once. Method: a function makes the
// second record endless, until the test lets it be short.
func TestStopInsideRecord(t *testing.T) {
	var scale atomic.Int32
	scale.Store(2_000_000)
	size := sql.Func("size", func(n int32) int32 { return 1 + (n+1)%2*scale.Load() })
	config := cluster.Config{DataDir: t.TempDir(), SQL: &statements.Config{Functions: []expr.Function{size}}}
	var node *cluster.Member
	var conn *pgx.Conn
	start := func() {
		started := clustertest.Start(t, config)
		opened, err := pgx.ConnectConfig(t.Context(), serve(t, started.SQL(), postgres.Options{}).config())
		ok(t, err)
		t.Cleanup(func() { _ = opened.Close(context.Background()) })
		node, conn = started, opened
	}
	do := func(text string) {
		t.Helper()
		_, err := conn.Exec(t.Context(), text)
		ok(t, err)
	}
	start()
	do(`CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE MATERIALIZED VIEW v AS SELECT count(*), sum(regexp_count(repeat('a', size(n)), 'a*b|a')) FROM s;
		INSERT INTO s VALUES (1), (2), (3)`)
	awaitFunction(t, inRegexp, true)
	do("PAUSE VIEW_V_1")
	awaitFunction(t, inRegexp, false)
	do("RESUME VIEW_V_1")
	awaitFunction(t, inRegexp, true)
	ok(t, node.Close())
	awaitFunction(t, inRegexp, false)

	start()
	awaitFunction(t, inRegexp, true)
	ok(t, node.PauseApp(t.Context(), "sql-v-1"))
	awaitFunction(t, inRegexp, false)
	scale.Store(10)
	ok(t, node.ResumeApp(t.Context(), "sql-v-1"))
	clustertest.Await(t, "the view equals its SELECT", func() bool {
		var count, sum int
		return conn.QueryRow(t.Context(), "SELECT * FROM v").Scan(&count, &sum) == nil && count == 3 && sum == 13
	})

	scale.Store(2_000_000)
	do(`DROP MATERIALIZED VIEW v; SET dialect = 'ksql';
		CREATE STREAM c AS SELECT n FROM s WHERE REGEXP_REPLACE(LPAD('', size(n), 'a'), 'a*b|a', '') = ''; RESET dialect`)
	awaitFunction(t, inRegexp, true)
	do("TERMINATE ALL")
	awaitFunction(t, inRegexp, false)

	join := "CREATE MATERIALIZED VIEW j AS SELECT count(*) FROM u"
	for i := range 39 {
		join += fmt.Sprint(", u u", i)
	}
	do("CREATE STREAM u (n INT) WITH (KAFKA_TOPIC='u', VALUE_FORMAT='JSON', PARTITIONS=1);" + join + "; INSERT INTO u VALUES (1), (2), (3)")
	awaitFunction(t, inJoin, true)
	do("DROP MATERIALIZED VIEW j")
	awaitFunction(t, inJoin, false)
}

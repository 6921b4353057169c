//go:build node || integration

package postgres_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: a disconnect ends a query whose client has sent more than the read buffer holds, and that input is kept otherwise. Method: push
// queries over loopback, each followed by 16 KiB.
func TestDisconnectAfterPipelinedInput(t *testing.T) {
	engine := startNode(t, cluster.Config{}).SQL()
	do := func(text string) statements.Result {
		results, err := engine.Execute(t.Context(), statements.Request{Text: text})
		ok(t, err)
		return results[0]
	}
	do("CREATE STREAM s (n INT) WITH (PARTITIONS = 1)")
	g := serve(t, engine, postgres.Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ok(t, err)
	defer func() { ok(t, l.Close()) }()
	near, err := net.Dial("tcp", l.Addr().String())
	ok(t, err)
	far, err := l.Accept()
	ok(t, err)
	g.conns <- far
	config := g.config()
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return near, nil }
	c := connect(t, &config.Config)
	c.ask("SET auto.offset.reset = 'earliest'; SET client_min_messages = warning", "SET | SET | I")
	follow := func(limit string) {
		c.send(append(query("SELECT n FROM s EMIT CHANGES"+limit), query("SELECT 2 AS a"+strings.Repeat(" ", 16<<10))...))
		clustertest.Await(t, "the query runs", func() bool { return len(do("SHOW QUERIES").Queries) == 1 })
		awaitFunction(t, "postgres.awaitHangUp", true)
	}
	follow(" LIMIT 1")
	do("INSERT INTO s VALUES (1)")
	c.expect("(n:23 _deleted:16) | [1 f] | SELECT 1 | I")
	c.expect("(a:23) | [2] | SELECT 1 | I")

	follow("")
	ok(t, near.Close())
	clustertest.Await(t, "the query ends", func() bool { return len(do("SHOW QUERIES").Queries) == 0 })
}

//go:build node || integration

package postgres_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/cluster/statements"
)

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal(t testing.TB, got any, want string) {
	t.Helper()
	if text := fmt.Sprint(got); text != want {
		t.Errorf("\ngot  %s\nwant %s", text, want)
	}
}

func startNode(t testing.TB, c cluster.Config) *cluster.Member {
	t.Helper()
	c.DataDir, c.SQL = t.TempDir(), cmp.Or(c.SQL, &statements.Config{})
	return clustertest.Start(t, c)
}

// inBubble runs a test with a node's engine in fake time.
func inBubble(t *testing.T, test func(*testing.T, *statements.Engine)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, startNode(t, cluster.Config{}).SQL()) })
}

// gateway is a listener in memory.
type gateway struct {
	t      testing.TB
	conns  chan net.Conn
	closed context.Context
	stop   context.CancelFunc
}

func listen(t testing.TB) *gateway {
	g := &gateway{t: t, conns: make(chan net.Conn)}
	g.closed, g.stop = context.WithCancel(t.Context())
	return g
}

func diskWith(t testing.TB, freeBytes int64) tempfile.Disk {
	return tempfile.Disk{Dir: t.TempDir(), Free: func() int64 { return freeBytes }}
}

func serve(t testing.TB, engine postgres.Engine, o postgres.Options) *gateway {
	g := listen(t)
	if o.CopyDisk.Dir == "" {
		o.CopyDisk = diskWith(t, 1<<30)
	}
	var serving sync.WaitGroup
	serving.Go(func() { postgres.Serve(g.closed, g, engine, o) })
	t.Cleanup(serving.Wait)
	return g
}

func (g *gateway) Accept() (net.Conn, error) {
	select {
	case c := <-g.conns:
		return c, nil
	case <-g.closed.Done():
		return nil, net.ErrClosed
	}
}

func (g *gateway) Close() error   { g.stop(); return nil }
func (g *gateway) Addr() net.Addr { return &net.TCPAddr{} }

func (g *gateway) dial() net.Conn {
	near, far := net.Pipe()
	select {
	case g.conns <- far:
	case <-g.closed.Done():
		_ = far.Close()
	}
	return near
}

func (g *gateway) config() *pgx.ConnConfig {
	config, err := pgx.ParseConfig("host=127.0.0.1 user=ann sslmode=disable")
	ok(g.t, err)
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return g.dial(), nil }
	return config
}

func (g *gateway) connect() *client { return connect(g.t, &g.config().Config) }

// client sends single messages, and abbreviates the responses.
type client struct {
	t testing.TB
	*pgconn.HijackedConn
}

func connect(t testing.TB, config *pgconn.Config) *client {
	t.Helper()
	conn, err := pgconn.ConnectConfig(t.Context(), config)
	ok(t, err)
	raw, err := conn.Hijack()
	ok(t, err)
	t.Cleanup(func() { _ = raw.Conn.Close() })
	return &client{t, raw}
}

type messages = []pgproto3.FrontendMessage

func encode(all ...pgproto3.FrontendMessage) (b []byte) {
	for _, m := range all {
		b, _ = m.Encode(b)
	}
	return b
}

func query(text string) messages { return messages{&pgproto3.Query{String: text}} }

func (c *client) send(request messages) {
	c.t.Helper()
	_, err := c.Conn.Write(encode(request...))
	ok(c.t, err)
}

// ask sends a simple query, and checks the response.
func (c *client) ask(text, want string) {
	c.t.Helper()
	c.send(query(text))
	c.expect(want)
}

// expect reads as many messages as want has, or up to ReadyForQuery.
func (c *client) expect(want string) {
	c.t.Helper()
	_ = c.Conn.SetReadDeadline(time.Now().Add(time.Minute))
	var got []string
	for range strings.SplitSeq(want, " | ") {
		m, err := c.Frontend.Receive()
		if err != nil {
			got = append(got, "closed")
			break
		}
		if e, failed := m.(*pgproto3.ErrorResponse); failed && !strings.Contains(want, e.Code) {
			c.t.Log(e.Message)
		}
		got = append(got, abbreviate(m))
		if _, ready := m.(*pgproto3.ReadyForQuery); ready {
			break
		}
	}
	if text := strings.Join(got, " | "); text != want {
		c.t.Fatalf("\ngot  %s\nwant %s", text, want)
	}
}

func abbreviate(message pgproto3.BackendMessage) string {
	switch m := message.(type) {
	case *pgproto3.RowDescription:
		var columns []string
		for _, f := range m.Fields {
			columns = append(columns, fmt.Sprintf("%s:%d%s", f.Name, f.DataTypeOID, "b"[:f.Format]))
		}
		return "(" + strings.Join(columns, " ") + ")"
	case *pgproto3.ParameterDescription:
		return fmt.Sprint("$", m.ParameterOIDs)
	case *pgproto3.DataRow:
		return fmt.Sprintf("%s", m.Values)
	case *pgproto3.CopyData:
		return strings.TrimSuffix(string(m.Data), "\n")
	case *pgproto3.CommandComplete:
		return string(m.CommandTag)
	case *pgproto3.ErrorResponse:
		return strings.TrimSuffix(fmt.Sprintf("%s %s@%d", m.Severity, m.Code, m.Position), "@0")
	case *pgproto3.NoticeResponse:
		return m.Severity
	case *pgproto3.ParameterStatus:
		return m.Name + "=" + m.Value
	case *pgproto3.ReadyForQuery:
		return string(m.TxStatus)
	}
	return strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", message), "*pgproto3."), "Complete")
}

//go:build integration

package pgtools

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

const (
	// fileRows of rowBytes are a dozen of the writer's 4 MiB, and more than one client may hold at smallMemory.
	fileRows    = 48_000
	rowBytes    = 1000
	smallMemory = "384MiB" // what a node takes of the smallest container that the manual allows
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// loadedNode is a node with little memory and the table big.
type loadedNode struct {
	*harness.Server
	t            *testing.T
	dir, address string
}

func (n *loadedNode) start() {
	n.Server = harness.StartServer(n.t, n.dir, "--postgres-listen", n.address)
}

func (n *loadedNode) url() server { return server("postgres://ann@" + n.address + "/?sslmode=disable") }

// offsets returns the sum of the ends of the table's partitions, which counts uncommitted records too.
func (n *loadedNode) offsets() (sum int64) {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka()))
	ok(n.t, err)
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(n.t.Context(), "big")
	ok(n.t, err)
	ends.Each(func(o kadm.ListedOffset) { sum += o.Offset })
	return sum
}

// spooled returns the bytes of the temporary files of loads.
func (n *loadedNode) spooled() (sum int64) {
	files, err := filepath.Glob(filepath.Join(n.dir, "loads", "*"))
	ok(n.t, err)
	for _, name := range files {
		if info, err := os.Stat(name); err == nil { // it may be gone by now
			sum += info.Size()
		}
	}
	return sum
}

// beginCopy sends the file without an end, and waits until most of it is on the node's disk.
func (n *loadedNode) beginCopy() *pgconn.HijackedConn {
	t, before := n.t, n.offsets()
	conn, err := pgconn.Connect(t.Context(), string(n.url()))
	ok(t, err)
	raw, err := conn.Hijack()
	ok(t, err)
	t.Cleanup(func() { _ = raw.Conn.Close() })
	ok(t, raw.Conn.SetDeadline(time.Now().Add(toolLimit)))
	raw.Frontend.Send(&pgproto3.Query{String: "COPY big FROM STDIN CSV"})
	for id := range fileRows {
		raw.Frontend.Send(&pgproto3.CopyData{Data: fmt.Appendf(nil, "%d,%0*d\n", id, rowBytes, id)})
		if id%100 == 99 {
			ok(t, raw.Frontend.Flush())
		}
	}
	harness.Await(t, toolLimit/4, func() bool { return n.spooled() > fileRows*rowBytes*3/4 }, "most rows in a temporary file")
	if written := n.offsets() - before; written > 3 { // the markers of an earlier statement may be late
		t.Fatalf("%d records are written before CopyDone", written)
	}
	return raw
}

// endCopy sends the last messages, and returns the command tag, or the SQLSTATE and the context.
func endCopy(t *testing.T, raw *pgconn.HijackedConn, last ...pgproto3.FrontendMessage) string {
	for _, m := range last {
		raw.Frontend.Send(m)
	}
	ok(t, raw.Frontend.Flush())
	for {
		message, err := raw.Frontend.Receive()
		ok(t, err)
		switch m := message.(type) {
		case *pgproto3.CommandComplete:
			return string(m.CommandTag)
		case *pgproto3.ErrorResponse:
			t.Log(m.Message)
			return strings.TrimSpace(m.Code + " " + m.Where)
		}
	}
}

// Goal: a large COPY FROM writes all rows or none, in little memory. Method: when the node has most of its data, end it in each way.
// A row that is inserted next must be seen, so no transaction stays open, and no file may stay. The control is a COPY that ends well.
func TestLargeCopyIsAtomic(t *testing.T) {
	harness.Binary(t) // the limit is not for the compiler
	t.Setenv("GOMEMLIMIT", smallMemory)
	n := &loadedNode{t: t, dir: t.TempDir(), address: harness.FreeAddress(t)}
	n.start()
	n.url().psql(t, "-c", "CREATE TABLE big (id int PRIMARY KEY, body text NOT NULL) WITH (PARTITIONS = 3, KAFKA_TOPIC = 'big')")
	ending := func(last ...pgproto3.FrontendMessage) func(*pgconn.HijackedConn) string {
		return func(raw *pgconn.HijackedConn) string { return endCopy(t, raw, last...) }
	}
	lastLine := func(text string) func(*pgconn.HijackedConn) string {
		return ending(&pgproto3.CopyData{Data: []byte(text)}, &pgproto3.CopyDone{})
	}
	killWhileWriting := func(raw *pgconn.HijackedConn) string {
		before := n.offsets()
		raw.Frontend.Send(&pgproto3.CopyData{Data: []byte("x,y\n")}) // so it does not commit if the kill is late
		raw.Frontend.Send(&pgproto3.CopyDone{})
		ok(t, raw.Frontend.Flush())
		harness.Await(t, toolLimit/4, func() bool { return n.offsets() > before+fileRows/8 }, "rows in the topic")
		n.Kill()
		n.start()
		return ""
	}
	for i, c := range []struct {
		name string
		end  func(*pgconn.HijackedConn) string
		want string
		rows int
	}{
		{"a bad value", lastLine("x,y\n"), fmt.Sprintf("22P02 COPY big, line %d, column id", fileRows+1), 0},
		{"a violation", lastLine("1,\n"), fmt.Sprintf("23502 COPY big, line %d", fileRows+1), 0},
		{"CopyFail", ending(&pgproto3.CopyFail{Message: "no more"}), "57014", 0},
		{"a disconnect", func(raw *pgconn.HijackedConn) string { return fmt.Sprint(raw.Conn.Close()) }, "<nil>", 0},
		{"a kill", func(*pgconn.HijackedConn) string { n.Kill(); n.start(); return "" }, "", 0},
		{"a kill after CopyDone", killWhileWriting, "", 0},
		{"CopyDone", ending(&pgproto3.CopyDone{}), fmt.Sprint("COPY ", fileRows), fileRows},
	} {
		if got := c.end(n.beginCopy()); got != c.want {
			t.Fatalf("%s: %s, want %s", c.name, got, c.want)
		}
		got := n.url().psql(t, "-qAt", "-c", fmt.Sprintf("INSERT INTO big VALUES (%d, 'later')", -1-i),
			"-c", "SELECT count(*) FILTER (WHERE id >= 0), count(*) FILTER (WHERE id < 0) FROM big")
		if want := fmt.Sprintf("%d|%d\n", c.rows, i+1); got != want {
			t.Fatalf("after %s the loaded and the inserted rows are %q, want %q", c.name, got, want)
		}
		harness.Await(t, toolLimit/4, func() bool { return n.spooled() == 0 }, "no temporary file after %s", c.name)
	}
}

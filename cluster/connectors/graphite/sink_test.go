package graphite_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/graphite"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

// attempt is an open sink with a clock of its own.
type attempt struct {
	connect.Sink
	now time.Time
}

func open(t *testing.T, address string) *attempt {
	t.Helper()
	host, port, _ := net.SplitHostPort(address)
	task := connecttest.Task(t, graphite.Sink(), connect.Config{"graphite.host": host, "graphite.port": port, "tag.fields": "tags"})
	l := &attempt{}
	task.Now = func() time.Time { return l.now }
	l.Sink = graphite.Sink().Sink(task)
	t.Cleanup(func() { _ = l.Close() })
	if err := l.Open(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	return l
}

// write numbers the records from 10.
func (l *attempt) write(t *testing.T, at time.Time, values ...string) error {
	var all []connect.Record
	for i, text := range values {
		tree, _ := data.ParseJSON([]byte(text))
		place := connect.Place{Offset: record.Offset(10 + i)}
		all = append(all, connect.Record{Topic: "t", Value: data.Value{Tree: tree}, Time: at, Place: place})
	}
	return l.Write(t.Context(), all)
}

func (l *attempt) heldAfter(ctx context.Context, d time.Duration) (map[connect.Partition]record.Offset, error) {
	l.now = l.now.Add(d)
	return l.Sink.(connect.Holder).Held(ctx)
}

// listening opens a sink, writes values, and returns the server's side of the connection.
func listening(t *testing.T, values ...string) (*attempt, net.Conn, error) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	l := open(t, listener.Addr().String())
	written := l.write(t, time.Unix(100, 0), values...)
	var conn net.Conn
	for range 2 { // the first is that of Open
		if conn, err = listener.Accept(); err != nil {
			t.Fatal(err)
		}
		accepted := conn
		t.Cleanup(func() { _ = accepted.Close() })
	}
	return l, conn, written
}

// Goal: each number is one line whatever its names, and records are held until the server has read to the end. Method: a listener.
func TestLines(t *testing.T) {
	l, conn, err := listening(t, `{"text":"x"}`, `{"a b\n/..":1,"in":{"größe":0.5,"ok":true},"tags":{"name":"x;y=z","h":"~a b"}}`,
		`{"ok":1,"`+strings.Repeat("n", 251)+`":1}`, `null`)
	if refused, _ := errors.AsType[connect.Refused](err); len(refused) != 2 || refused[0].Index != 0 || refused[1].Index != 2 {
		t.Fatalf("refused: %v", err)
	}
	if held, err := l.heldAfter(t.Context(), time.Second); err != nil || held[connect.Partition{}] != 11 {
		t.Fatalf("held: %v, %v", held, err)
	}
	read := make(chan []byte, 1)
	go func() {
		b, _ := io.ReadAll(conn)
		_ = conn.Close()
		read <- b
	}()
	held, err := l.heldAfter(t.Context(), 4*time.Second)
	const tags = ";h=_a_b;name_=x_y_z "
	want := "t.a_b__._._" + tags + "1 100\nt.in.größe" + tags + "0.5 100\nt.in.ok" + tags + "1 100\n"
	if got := <-read; err != nil || len(held) > 0 || string(got) != want {
		t.Errorf("%v, %v\ngot  %q\nwant %q", held, err, got, want)
	}
}

// Goal: records that a server has not read are never let go. Method: one that closes without reading, one that answers, one that hangs.
func TestNotConfirmed(t *testing.T) {
	for name, misbehave := range map[string]func(net.Conn, context.CancelFunc){
		"closes":  func(conn net.Conn, _ context.CancelFunc) { _, _ = conn.Read(make([]byte, 1)); _ = conn.Close() },
		"answers": func(conn net.Conn, _ context.CancelFunc) { _, _ = io.WriteString(conn, "HTTP/1.1 400\r\n") },
		"hangs":   func(_ net.Conn, cancel context.CancelFunc) { cancel() },
	} {
		l, conn, written := listening(t, `1`)
		ctx, cancel := context.WithCancel(t.Context())
		misbehave(conn, cancel)
		if _, err := l.heldAfter(ctx, time.Minute); written != nil || err == nil {
			t.Errorf("a server that %s: %v, %v", name, written, err)
		}
		cancel()
	}
}

// Goal: Carbon takes the lines, confirms them, and stores the number under its path and tags. Method: the real server, and its file.
func TestCarbon(t *testing.T) {
	server := servers.SharedCarbon(t)
	l, name := open(t, server.Address), fmt.Sprint("v", time.Now().UnixNano())
	if err := l.write(t, time.Now(), `{"`+name+`":21.5,"tags":{"room":"a b"}}`); err != nil {
		t.Fatal(err)
	}
	if held, err := l.heldAfter(t.Context(), time.Minute); err != nil || len(held) > 0 {
		t.Fatalf("held: %v, %v", held, err)
	}
	number := string(binary.BigEndian.AppendUint64(nil, math.Float64bits(21.5)))
	harness.Await(t, time.Minute, func() bool {
		files, _ := filepath.Glob(filepath.Join(server.Dir, "whisper", "_tagged", "*", "*", "t_DOT_"+name+";room=a_b.wsp"))
		b, _ := os.ReadFile(strings.Join(files, "")) // it may not be there yet
		return strings.Contains(string(b), number)
	}, "the number to be in its file")
	task := connecttest.Task(t, graphite.Sink(), connect.Config{"graphite.host": "127.0.0.1", "graphite.port": server.Port})
	if problems := graphite.Sink().Check(t.Context(), task); problems != nil {
		t.Error(problems)
	}
	task.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("away") }
	if problems := graphite.Sink().Check(t.Context(), task); len(problems) != 1 {
		t.Errorf("a server that is away: %v", problems)
	}
}

//go:build node || integration

package postgres_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
)

func sqlstate(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return fmt.Sprint(err)
}

func startup(version uint32, name, value string) []byte {
	return encode(&pgproto3.StartupMessage{ProtocolVersion: version, Parameters: map[string]string{"user": "ann", name: value}})
}

// Goal: a startup that cannot be served gets its reason. Method: first bytes, with the responses to them.
func TestStartup(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		g := serve(t, engine, postgres.Options{})
		for first, want := range map[string]string{
			"GET / HTTP/1.1\r\n\r\n":                          "FATAL 08P01 | closed",
			"\x00\x00":                                        "FATAL 08P01 | closed",
			string(startup(2<<16, "database", "d")):           "FATAL 0A000 | closed",
			string(startup(3<<16, "user", "")):                "FATAL 28000 | closed",
			string(startup(3<<16, "DateStyle", "German")):     "AuthenticationOk | FATAL 22023 | closed",
			string(startup(3<<16|9999, "_pq_.unknown", "on")): "NegotiateProtocolVersion | AuthenticationOk",
		} {
			socket := g.dial()
			_, err := io.WriteString(socket, first)
			ok(t, err)
			(&client{t, &pgconn.HijackedConn{Conn: socket, Frontend: pgproto3.NewFrontend(socket, socket)}}).expect(want)
		}
	})
}

// Goal: a connection that holds resources without progress is closed, and its slot and bytes are free again. Method: a listener
// with one slot, and each way to stall.
func TestStalledConnections(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		inFlight := budget.NewPool(1 << 20)
		g := serve(t, engine, postgres.Options{MaxConnections: 1, Requests: inFlight, MessageTimeout: time.Second, CursorTimeout: time.Second})
		for _, header := range []string{"Q\x00\x01\x00\x00", "Q\x7f\x00\x00\x00", "Q\x00\x00\x00\x03", "?\x00\x00\x00\x04"} {
			c := g.connect()
			_, err := io.WriteString(c.Conn, header)
			ok(t, err)
			c.expect("FATAL 08P01 | closed")
		}
		equal(t, inFlight.Usage(0).Used, "0")
		for _, idle := range [][3]string{
			{"SET idle_session_timeout = '1s'", "SET | I", "57P05"},
			{"BEGIN; SET idle_in_transaction_session_timeout = '1s'", "BEGIN | SET | T", "25P03"},
			{"BEGIN; DECLARE c CURSOR FOR SELECT 1", "BEGIN | DECLARE CURSOR | T", "25P03"},
		} {
			c := g.connect()
			c.ask(idle[0], idle[1])
			c.expect("FATAL " + idle[2] + " | closed")
		}
		g.connect().send(query("SELECT generate_series(1, 1000000000)")) // and it never reads
		_, err := pgconn.ConnectConfig(t.Context(), &g.config().Config)
		equal(t, sqlstate(err), "53300")
		<-time.After(2 * time.Second)
		c := g.connect()
		g.stop()
		c.expect("FATAL 57P01 | closed")
	})
}

// Goal: what a connection keeps is bounded, and closing makes room. Method: reach each limit.
func TestRetainedLimits(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serve(t, engine, postgres.Options{}).connect()
		fill := func(count int, want string, message func(name string) pgproto3.FrontendMessage) {
			for i := range count {
				c.send(messages{message(fmt.Sprint(i)), &pgproto3.Flush{}})
				c.expect(want)
			}
			c.send(messages{message("more")})
			c.expect("ERROR 54000")
			c.send(synced())
			c.expect("I")
		}
		fill(4096, "Parse", func(name string) pgproto3.FrontendMessage { return parse(name, "") })
		fill(64, "Bind", func(name string) pgproto3.FrontendMessage { return bind(name, "0", 0) })
		for range 2 {
			c.ask("DEALLOCATE ALL", "DEALLOCATE ALL | I")
			fill(31, "Parse", func(name string) pgproto3.FrontendMessage {
				return parse(name, "", make([]uint32, 8192)...)
			})
		}
	})
}

// panicking is an engine with a bug.
type panicking struct{ *statements.Engine }

func (panicking) Query(context.Context, statements.Request, statements.Rows) (statements.Ending, error) {
	panic("a bug")
}

// Goal: a panic costs one connection, also in a cursor's coroutine. Method: an engine that panics.
func TestPanic(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		g := serve(t, panicking{engine}, postgres.Options{})
		other := g.connect()
		g.connect().ask("SELECT 1 AS a", "(a:23) | FATAL XX000 | closed")
		g.connect().ask("DECLARE c CURSOR WITH HOLD FOR SELECT 1", "FATAL XX000 | closed")
		other.ask("BEGIN", "BEGIN | T")
	})
}

// Goal: no input makes the gateway panic, hang, or send something that a client cannot decode. Method: seeded shuffles of the
// conversation's messages, and what the fuzzer makes of them.
func FuzzConnection(f *testing.F) {
	hello := startup(3<<16, "statement_timeout", "100")
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		var request messages
		for at := random.IntN(len(conversation)); len(request) < 12; at = (at + random.IntN(3)) % len(conversation) {
			request = append(request, conversation[at].request...)
		}
		a, b := random.IntN(len(request)), random.IntN(len(request))
		request[a], request[b] = request[b], request[a]
		f.Add(hello, encode(request...))
	}
	f.Add(encode(&pgproto3.SSLRequest{}), hello)
	engine := startNode(f, cluster.Config{}).SQL()
	f.Fuzz(func(t *testing.T, first, rest []byte) {
		var log strings.Builder
		t.Cleanup(func() { equal(t, log.String(), "") }) // after Serve has returned
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
		socket := serve(t, engine, postgres.Options{Logger: logger}).dial()
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			for _, part := range [][]byte{first, rest, encode(&pgproto3.Terminate{})} {
				_, _ = socket.Write(part)
			}
			_ = socket.Close()
		})
		output, _ := io.ReadAll(socket)
		for responses := pgproto3.NewFrontend(bytes.NewReader(bytes.TrimLeft(output, "N")), nil); ; {
			m, err := responses.Receive()
			if errors.Is(err, io.ErrUnexpectedEOF) {
				return
			}
			if e, failed := m.(*pgproto3.ErrorResponse); err != nil || failed && e.Code == "XX000" {
				t.Fatalf("%+v, %v", m, err)
			}
		}
	})
}

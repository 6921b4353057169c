package nats

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// The tests with a real server are in tests/connect, the only package that links one.

// Goal: no record decides more than a token of the subject, or a header that the server obeys.
// Method: the messages that troublesome records give.
func TestRecordsStayText(t *testing.T) {
	task := connecttest.Task(t, Sink(), connect.Config{"url": "nats://127.0.0.1", "subject": "${topic}.${key}", "key.header": "Key"})
	s := &sink{task: task}
	s.subject, _ = template(task.Config)
	batch := connecttest.Batch("a.b", 7, "$JS.> x\r\n=v", "=no key", strings.Repeat("k", 4000), "k")
	batch[0].Headers = []record.Header{{Key: "nats-rollup", Value: []byte("all")}, {Key: "a: b", Value: []byte("\r\nNats-Rollup: all")}}
	batch[3].Topic = "a..b"
	m, err := s.message(&batch[0])
	if want := "a.b.%24JS%2E%3E%20x%0D%0A map[Key:[$JS.> x%0D%0A] Nats-Msg-Id:[a.b/0/7] a%3A%20b:[%0D%0ANats-Rollup: all]]"; err != nil ||
		fmt.Sprint(m.Subject, " ", m.Header) != want {
		t.Fatal(m, err)
	}
	for i := 1; i < len(batch); i++ {
		if _, err := s.message(&batch[i]); err == nil {
			t.Errorf("record %d is taken", i)
		}
	}
}

// Goal: wrong settings are named before anything is dialed, and core NATS promises no more than it has.
// Method: a table.
func TestSettings(t *testing.T) {
	const url = "nats://127.0.0.1"
	connecttest.Blames(t, Source(), connect.Config{"url": url, "topic": "t"}, "stream")
	connecttest.Blames(t, Source(), connect.Config{"url": url, "topic": "t", "stream": "a.b"}, "stream")
	connecttest.Blames(t, Source(), connect.Config{"url": url, "topic": "t", "subjects": "a.>.b"}, "subjects")
	connecttest.Blames(t, Source(), connect.Config{"url": "nats://token@127.0.0.1", "topic": "t", "subjects": "a"}, "url")
	connecttest.Blames(t, Sink(), connect.Config{"url": url, "subject": "a.*"}, "subject")
	connecttest.Blames(t, Sink(), connect.Config{"url": url, "key.header": "Nats-Rollup"}, "key.header")
	if Source().GuaranteeOf(connect.Config{"subjects": "a"}) != connect.AtMostOnce {
		t.Error("subjects promise too much")
	}
}

// Goal: a server that says nothing holds a task no longer than its context.
// Method: a pipe whose other end is never served.
func TestSilentServer(t *testing.T) {
	task := connecttest.Task(t, Sink(), connect.Config{"url": "nats://127.0.0.1"})
	ctx, cancel := context.WithCancel(t.Context())
	task.Dial = func(context.Context, string, string) (net.Conn, error) {
		cancel()
		near, _ := net.Pipe()
		return near, nil
	}
	s := Sink().Sink(task)
	if s.Open(ctx, nil) == nil || s.Close() != nil {
		t.Fatal("it opens, or does not close")
	}
}

// serveStream is a server with a stream s of three messages without a payload. It gives one for each pull, as if the next were too large.
func serveStream(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	say := func(format string, args ...any) { _, _ = fmt.Fprintf(conn, format+"\r\n", args...) }
	withHeaders := func(route, text string) { say("HMSG %s %d %[2]d\r\nNATS/1.0%s\r\n\r\n", route, len(text)+12, text) }
	say(`INFO {"headers":true,"proto":1,"max_payload":1048576}`)
	var requests, pulls string // the ids of the two subscriptions
	sent := 0
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		switch words := append(strings.Fields(lines.Text()), ""); {
		case words[0] == "PING":
			say("PONG")
		case words[0] == "SUB" && requests == "":
			requests = words[2]
		case words[0] == "SUB":
			pulls = words[2]
		case words[0] != "PUB":
		case !strings.Contains(words[1], ".MSG.NEXT."):
			const info = `{"name":"c","stream_name":"s","config":{"name":"s"},"state":{}}`
			say("MSG %s %s %d\r\n%s", words[2], requests, len(info), info)
		case sent < 3:
			sent++
			withHeaders(fmt.Sprintf("s.%d %s $JS.ACK.s.c.1.%[1]d.%[1]d.1800000000000000000.0", sent, pulls),
				"\r\nStatus: "+[]string{"done", "100", "408"}[sent-1])
			withHeaders(words[2]+" "+pulls, " 409 Message Size Exceeds MaxBytes")
		}
	}
}

// Goal: a message of a stream that has a header Status and no payload is a record, and not taken for a word of the server.
// Method: a server of a few lines sends such messages between its own.
func TestMessageWithStatus(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() { _ = listener.Close(); serving.Wait() })
	serving.Go(func() {
		if conn, err := listener.Accept(); err == nil {
			serveStream(conn)
		}
	})
	task := connecttest.Task(t, Source(), connect.Config{"url": "nats://" + listener.Addr().String(), "stream": "s", "topic": "t"})
	got := connecttest.Read(t, Source(), task, nil).Next(3)
	if connecttest.Pairs(t, got, "s.1=", "s.2=", "s.3="); fmt.Sprintf("%s", got[0].Headers) != "[{Status done}]" {
		t.Error(got[0].Headers)
	}
}

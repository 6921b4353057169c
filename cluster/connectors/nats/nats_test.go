package nats

import (
	"context"
	"fmt"
	"net"
	"strings"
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

package load

import (
	"bufio"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// scripted is a server that says its lines to each client at once, and then only listens.
func scripted(t *testing.T, script string) NATS {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	var served sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); served.Wait() })
	served.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = io.WriteString(conn, script)
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	})
	return NATS{Servers: []string{l.Addr().String()}, DialTimeout: time.Minute, Timeout: time.Minute}
}

// Goal: whatever a server says in place of an answer, the caller hears what it was. Method: servers with a script. nats-server itself
// is met in benchmarks/peers, a member in the tests of the command line.
func TestNATSDoorAtOtherServers(t *testing.T) {
	const hello = "INFO {\"max_payload\":1024}\r\n"
	for script, want := range map[string]fault.Code{
		"HTTP/1.1 400 Bad Request\r\n":                                          fault.Unreachable,
		hello + "-ERR 'Authorization Violation'\r\n":                            fault.AuthenticationFailed,
		hello + "PONG\r\n-ERR 'Permissions Violation for Publish to \"x\"'\r\n": fault.SubjectDenied,
		hello + "PONG\r\nMSG a 1 -5\r\n":                                        fault.Unreachable,
		hello + "PONG\r\nHMSG a 1 9 4\r\n":                                      fault.Unreachable,
	} {
		if _, err := scripted(t, script).Length(patient(t), "s"); !errors.Is(err, want) {
			t.Errorf("%q: %v", script, err)
		}
	}
	mute, silent := scripted(t, ""), scripted(t, hello+"PONG\r\n")
	mute.DialTimeout, silent.Timeout = time.Millisecond, time.Millisecond
	if err := mute.Ping(patient(t)); !errors.Is(err, fault.Unreachable) {
		t.Errorf("no greeting: %v", err)
	}
	if _, err := silent.Length(patient(t), "s"); !errors.Is(err, fault.RequestTimedOut) {
		t.Errorf("no answer: %v", err)
	}
	if _, err := silent.Length(patient(t), "s 0\r\nPUB other"); !errors.Is(err, fault.InvalidTopic) {
		t.Errorf("a name that would be a command: %v", err)
	}
}

// Goal: a message comes out as it went in, and no bytes of a server make the reader panic. Method: the door's own writer makes one,
// and what it was made of follows raw.
func FuzzNATSMessage(f *testing.F) {
	f.Add("plain")
	f.Add("HMSG a 2 16 16\r\nNATS/1.0 503\r\n\r\n\r\nMSG a 1 reply 2\r\nhi\r\n-ERR 'x'\r\n")
	f.Fuzz(func(t *testing.T, data string) {
		line := nats.AppendMessageLine(nil, "7", &nats.Message{Subject: []byte("a.b"), Payload: []byte(data)})
		in, c := bufio.NewReader(strings.NewReader(string(line)+data+nats.LineEnd+data)), new(natsConnection)
		_, m, err := c.next(in)
		if err != nil || m.subject != "a.b" || m.id != "7" || m.status != "" || string(m.data) != data {
			t.Fatalf("%+v: %v", m, err)
		}
		for err == nil {
			_, _, err = c.next(in)
		}
	})
}

package listener

import (
	"io"
	"net"
	"testing"
	"time"
)

// Goal: a Socket sees a client read inside one blocked write, and the kernel keeps little for a client that does not. Method: write
// 32 MiB at once over loopback, and read parts of it.
func TestSocketCounts(t *testing.T) {
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := Limit(raw, Limits{Connections: 1})
	defer Close(l)
	client, err := net.Dial("tcp", raw.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer Abort(client)
	if err := client.(*net.TCPConn).SetReadBuffer(unsentBytes); err != nil { // else its size depends on the kernel's settings
		t.Fatal(err)
	}
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	s, written := NewSocket(c), make(chan error)
	go func() {
		_, err := c.Write(make([]byte, 32<<20))
		written <- err
	}()
	await := func(fact string, holds func() bool) {
		t.Helper()
		for end := time.Now().Add(time.Minute); !holds(); <-time.After(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("waited in vain until %s", fact)
			}
		}
	}
	await("bytes wait in the kernel", func() bool { return s.Unacknowledged() >= unsentBytes/2 })
	if n := s.Unacknowledged(); n > 8*unsentBytes {
		t.Errorf("%d bytes wait in the kernel", n)
	}
	if _, err := io.ReadFull(client, make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Write([]byte("12345")); err != nil {
		t.Fatal(err)
	}
	await("both directions are counted", func() bool { return s.Acknowledged() >= 1<<20 && s.Received() == 5 })
	s.DiscardOnClose()
	if Abort(c); <-written == nil {
		t.Error("the write was not blocked")
	}
}

package listener_test

import (
	"io"
	"net"
	"testing"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// Goal: connections beyond the limit are closed at once and counted, and a place is free again once its connection has
// been closed, twice too. Method: a limit of one.
func TestLimit(t *testing.T) {
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	refused := make(chan struct{}, 8)
	l := listener.Limit(raw, listener.Limits{Connections: 1, Full: func(net.Conn) { refused <- struct{}{} }})
	accepted := make(chan net.Conn, 8)
	ended := make(chan error, 1)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				ended <- err
				return
			}
			accepted <- c
		}
	}()
	dial := func() net.Conn {
		c, err := net.Dial("tcp", raw.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	defer dial().Close()
	first := <-accepted
	second := dial()
	<-refused
	defer second.Close()
	if _, err := second.Read(make([]byte, 1)); err == nil {
		t.Error("a connection too many was served")
	}
	_ = first.Close()
	_ = first.Close()
	defer dial().Close()
	third := <-accepted
	defer dial().Close()
	<-refused
	_ = third.Close()
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	<-ended
}

// counted counts what is written piece by piece.
type counted struct {
	*net.TCPConn
	writes int
}

func (c *counted) Write(b []byte) (int, error) {
	c.writes++
	return c.TCPConn.Write(b)
}

// countedListener accepts one counted connection.
type countedListener struct {
	net.Listener
	conn *counted
}

func (l *countedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.conn = &counted{TCPConn: c.(*net.TCPConn)}
		return l.conn, nil
	}
	return nil, err
}

// Goal: the limit does not cost an answer of many pieces one system call for each. Method: a connection that counts calls
// of Write, which package net needs only where it can't write all pieces at once.
func TestWriteBuffers(t *testing.T) {
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	counting := &countedListener{Listener: raw}
	l := listener.Limit(counting, listener.Limits{Connections: 1})
	defer l.Close()
	client, err := net.Dial("tcp", raw.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	n, err := listener.WriteBuffers(c, &net.Buffers{[]byte("many "), []byte("small "), []byte("pieces")})
	if err != nil || n != 17 || counting.conn.writes != 0 {
		t.Errorf("%d bytes in %d calls, %v", n, counting.conn.writes, err)
	}
	_ = c.Close()
	if got, err := io.ReadAll(client); string(got) != "many small pieces" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

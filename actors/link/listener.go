package link

import (
	"fmt"
	"net"
	"sync"
)

// maxConnections limits the inbound connections of a link. Each node has one per lane, and briefly more.
const maxConnections = 1024

// limitListener is the listener of a link. Closing it closes all accepted connections, because gRPC would wait for one that never
// starts its handshake.
type limitListener struct {
	net.Listener
	refused func(from string, why error)

	mu     sync.Mutex
	conns  map[*acceptedConn]struct{}
	closed bool
}

// acceptedConn is an accepted connection.
type acceptedConn struct {
	net.Conn
	e *limitListener
}

func newLimitListener(l net.Listener, refused func(from string, why error)) *limitListener {
	return &limitListener{Listener: l, refused: refused, conns: map[*acceptedConn]struct{}{}}
}

// Accept implements net.Listener. A connection above the limit is closed at once.
func (e *limitListener) Accept() (net.Conn, error) {
	for {
		conn, err := e.Listener.Accept()
		if err != nil {
			return nil, err
		}
		g := &acceptedConn{conn, e}
		if e.enter(g) {
			return g, nil
		}
		_ = conn.Close()
	}
}

func (e *limitListener) enter(g *acceptedConn) bool {
	e.mu.Lock()
	full := len(e.conns) >= maxConnections
	ok := !full && !e.closed
	if ok {
		e.conns[g] = struct{}{}
	}
	e.mu.Unlock()
	if full {
		e.refused("anybody", fmt.Errorf("%d connections are open", maxConnections))
	}
	return ok
}

// Close implements net.Listener.
func (e *limitListener) Close() error {
	err := e.Listener.Close()
	e.mu.Lock()
	e.closed = true
	conns := make([]*acceptedConn, 0, len(e.conns))
	for g := range e.conns {
		conns = append(conns, g)
	}
	e.mu.Unlock()
	for _, g := range conns {
		_ = g.Close()
	}
	return err
}

// Close implements net.Conn.
func (g *acceptedConn) Close() error {
	g.e.mu.Lock()
	delete(g.e.conns, g)
	g.e.mu.Unlock()
	return g.Conn.Close()
}

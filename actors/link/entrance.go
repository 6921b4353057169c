package link

import (
	"fmt"
	"net"
	"sync"
)

// maxVisitors limits the inbound connections of a link. Each node has one per lane, and briefly more.
const maxVisitors = 1024

// entrance is the listener of a link. Closing it closes all accepted connections, because gRPC would wait for one that never
// starts its handshake.
type entrance struct {
	net.Listener
	refused func(from string, why error)

	mu     sync.Mutex
	guests map[*guest]struct{}
	closed bool
}

// guest is an accepted connection.
type guest struct {
	net.Conn
	e *entrance
}

func newEntrance(l net.Listener, refused func(from string, why error)) *entrance {
	return &entrance{Listener: l, refused: refused, guests: map[*guest]struct{}{}}
}

// Accept implements net.Listener. A connection above the limit is closed at once.
func (e *entrance) Accept() (net.Conn, error) {
	for {
		conn, err := e.Listener.Accept()
		if err != nil {
			return nil, err
		}
		g := &guest{conn, e}
		if e.enter(g) {
			return g, nil
		}
		_ = conn.Close()
	}
}

func (e *entrance) enter(g *guest) bool {
	e.mu.Lock()
	full := len(e.guests) >= maxVisitors
	ok := !full && !e.closed
	if ok {
		e.guests[g] = struct{}{}
	}
	e.mu.Unlock()
	if full {
		e.refused("anybody", fmt.Errorf("%d connections are open", maxVisitors))
	}
	return ok
}

// Close implements net.Listener.
func (e *entrance) Close() error {
	err := e.Listener.Close()
	e.mu.Lock()
	e.closed = true
	guests := make([]*guest, 0, len(e.guests))
	for g := range e.guests {
		guests = append(guests, g)
	}
	e.mu.Unlock()
	for _, g := range guests {
		_ = g.Close()
	}
	return err
}

// Close implements net.Conn.
func (g *guest) Close() error {
	g.e.mu.Lock()
	delete(g.e.guests, g)
	g.e.mu.Unlock()
	return g.Conn.Close()
}

package link

import (
	"fmt"
	"net"
	"sync"
)

// maxVisitors is how many connections a link takes at a time: each member has one for each lane, and more for a moment.
const maxVisitors = 1024

// entrance is the listener of a link. It closes with all that came through it: gRPC would wait for a connection that
// never begins.
type entrance struct {
	net.Listener
	refused func(from string, why error)

	mu     sync.Mutex
	guests map[*guest]struct{}
	closed bool
}

// guest is a connection that came in.
type guest struct {
	net.Conn
	e *entrance
}

func newEntrance(l net.Listener, refused func(from string, why error)) *entrance {
	return &entrance{Listener: l, refused: refused, guests: map[*guest]struct{}{}}
}

// Accept implements net.Listener. A connection too many is closed at once.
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

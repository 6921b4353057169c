package listener

import (
	"cmp"
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
)

// Limits says how a gateway takes connections.
type Limits struct {
	// Security says whether a connection is pending until Admit (Enabled), or takes a slot as soon as it is accepted.
	Security Security
	// Connections is the number of slots: admitted connections at one time.
	Connections int
	// Full is called for each connection that finds no slot, unless the gateway's own call of Admit reports that. It must not block.
	Full func(net.Conn)
	// Overflow is how many connections without a slot Accept still returns at one time, so that the gateway can send them an error.
	// Admit fails for them. It applies only without Security.
	Overflow int
	// Sessions is the name of a gateway whose requests each carry credentials, "grpc" or "http". With Security, each connection then
	// has a Session. Empty: the gateway calls Admit itself.
	Sessions string
}

// Limit bounds the connections of l. Closing the result closes l.
//
// Without Security, a connection over the limit is closed at once, instead of waiting unseen in the backlog. But a client that has few
// slots gets one from the client that has the most (see occupy).
//
// With Security, a connection is pending until Admit, for at most AuthTimeout. Pending connections have a limit of their own, at
// which one is evicted, so idle ones cannot lock clients out (see pickEviction). If the new connection is the one to go, Accept
// returns it closed.
func Limit(l net.Listener, limits Limits) net.Listener { return SharedLimit(limits)(l) }

// SharedLimit returns a function that does what Limit does. The connections of all its listeners count together.
func SharedLimit(limits Limits) func(net.Listener) net.Listener {
	limited := &limiter{Limits: limits, addresses: map[string]*addressConns{}, clients: map[string]*list.List{}}
	room := cmp.Or(limits.Security.Room, &Room{})
	limited.room, limited.mu = room, &room.mu
	room.mu.Lock()
	room.limiters = append(room.limiters, limited)
	room.mu.Unlock()
	if report := limits.Security.Limited; report != nil {
		report(limited.occupancy)
	}
	return func(l net.Listener) net.Listener { return &limitedListener{l, limited} }
}

type limitedListener struct {
	net.Listener
	*limiter
}

type limiter struct {
	Limits

	room *Room

	mu                          sync.Locker              // that of the room
	admitted, pending, overflow int                      // connections in each state
	addresses                   map[string]*addressConns // the pending connections, by Origin.Network
	clients                     map[string]*list.List    // the admitted ones, by user or address, the oldest first
}

type connState uint8

const (
	released connState = iota // closed or evicted: it counts for nothing
	pending
	admitted
	overflow
)

// conn is a connection that came through a limiter.
type conn struct {
	net.Conn
	limiter *limiter
	session *Session // nil without Limits.Sessions
	address string

	heldUp    atomic.Bool // see Socket.AwaitsTurn
	closed    chan struct{}
	closeOnce sync.Once

	// The limiter's lock guards these.
	state    connState
	client   string // its key in limiter.clients, once it is admitted
	queue    *list.List
	element  *list.Element
	accepted time.Time
	timeout  *time.Timer
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &conn{Conn: raw, limiter: l.limiter, address: Origin{Remote: raw.RemoteAddr().String()}.Network(), closed: make(chan struct{})}
		if l.Security.Enabled() {
			l.acceptPending(c)
			return c, nil
		}
		if l.takeSlot(c) {
			return c, nil
		}
		l.Full(raw)
		_ = raw.Close()
	}
}

func (l *limiter) acceptPending(c *conn) {
	origin := Origin{Door: l.Sessions, Remote: c.RemoteAddr().String()}
	if l.Sessions != "" {
		c.session = &Session{limits: &l.Limits, conn: c, origin: origin, checking: make(chan struct{}, 1), admitted: make(chan struct{})}
		c.session.ctx, c.session.cancel = context.WithCancel(context.Background())
	}
	if evicted := l.addPending(c); evicted != nil {
		evicted.reject(Crowded)
	}
}

// takeSlot admits c or counts it as overflow, and reports whether there was room for either.
func (l *limiter) takeSlot(c *conn) bool {
	l.mu.Lock()
	displaced, ok := l.occupy(c, c.address)
	if !ok && l.overflow < l.Overflow {
		c.state, ok = overflow, true
		l.overflow++
	}
	l.mu.Unlock()
	displace(displaced)
	return ok
}

// release stops counting c. The caller holds the lock.
func (l *limiter) release(c *conn) {
	switch c.state {
	case pending:
		l.removePending(c)
	case admitted:
		l.vacate(c)
	case overflow:
		l.overflow--
	}
	c.state = released
}

// ErrFull is the error of Admit at a listener that has no free slot.
var ErrFull = errors.New("the listener has reached its connection limit")

// Admit gives a pending connection a slot. It returns nil for a connection that has one already, or did not come from Limit. After
// an error the caller closes the connection. Errors: ErrFull; net.ErrClosed if the connection was closed or evicted meanwhile.
func Admit(nc net.Conn) error { return AdmitAs(nc, nil) }

// AdmitAs is Admit for a connection that has authenticated as p. Its slot counts for that user, or for its address if p is nil.
func AdmitAs(nc net.Conn, p *caller.Principal) error {
	c := connOf(nc)
	if c == nil {
		return nil
	}
	client := c.address
	if p != nil {
		client = userPrefix + p.Name
	}
	displaced, err := c.limiter.admit(c, client)
	displace(displaced)
	if security := c.limiter.Security; errors.Is(err, ErrFull) && security.Enabled() {
		security.Reject(c.RemoteAddr().String(), Full, nil)
	}
	return err
}

func (l *limiter) admit(c *conn, client string) (displaced []*conn, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch c.state {
	case admitted:
		return nil, nil
	case released:
		return nil, net.ErrClosed
	case pending:
		if displaced, ok := l.occupy(c, client); ok {
			return displaced, nil
		}
	}
	return nil, ErrFull
}

// Read implements net.Conn. On a congested node it returns its bytes only in the client's turn. A deadline does not end that wait, but
// Close does.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	turns := &c.limiter.room.Turns
	if n == 0 || !turns.isCongested() {
		return n, err
	}
	c.limiter.mu.Lock()
	client := cmp.Or(c.client, c.address)
	c.limiter.mu.Unlock()
	c.heldUp.Store(n > smallReadBytes || n == len(p)) // a client that sends byte by byte is slow by itself
	defer c.heldUp.Store(false)
	if !turns.await(readFlow(client, n), c.closed) {
		return 0, net.ErrClosed
	}
	return n, err
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.limiter.mu.Lock()
	c.limiter.release(c)
	c.limiter.mu.Unlock()
	c.closeOnce.Do(func() { close(c.closed) })
	if c.session != nil {
		c.session.cancel()
	}
	return c.Conn.Close()
}

// NetConn returns the socket, for what only a socket can do, such as writev.
func (c *conn) NetConn() net.Conn { return c.Conn }

// connOf finds the limiter's connection below TLS, or below any other wrapper with a method NetConn. It is nil if there is none.
func connOf(c net.Conn) *conn {
	for {
		switch at := c.(type) {
		case *conn:
			return at
		case interface{ NetConn() net.Conn }:
			c = at.NetConn()
		default:
			return nil
		}
	}
}

// WriteBuffers writes all of b to a connection, with one system call where the connection can do that. It consumes b.
func WriteBuffers(c net.Conn, b *net.Buffers) (int64, error) {
	for { // package net looks for its own types
		wrapper, wraps := c.(interface{ NetConn() net.Conn })
		if _, secure := c.(*tls.Conn); secure || !wraps { // below TLS it would be plain text
			return b.WriteTo(c)
		}
		c = wrapper.NetConn()
	}
}

// Abort closes a connection at once. Close of a TLS connection may write for some seconds first.
func Abort(c net.Conn) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	_ = c.Close()
}

package kafka

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// server is one door.
type server struct {
	port broker.Port
	o    Options
	self endpoint

	cutOffs  *listener.CutOffLog
	listings chan struct{} // one for each listing that is being encoded

	lastSession  atomic.Uint32 // the id that was given last
	sessionBytes atomic.Int64  // of the fetch sessions of all connections
	shareBytes   atomic.Int64  // of their share sessions

	mu    sync.Mutex
	conns map[*conn]struct{}
	ended bool
	wg    sync.WaitGroup
}

// Serve takes connections from l and answers their requests from p. It blocks until ctx ends or l is
// closed; then it reads nothing more, answers what is in flight, for at most DrainTimeout, ends the
// connections and returns nil when all its goroutines have ended. It closes l. The error is not nil where
// the door could not start.
func Serve(ctx context.Context, l net.Listener, p broker.Port, o Options) error {
	o = o.withDefaults()
	self, err := o.advertised(l)
	if err != nil {
		l.Close()
		return fmt.Errorf("serve kafka: %w", err)
	}
	s := newServer(p, o, self)
	l = listener.Limit(l, listener.Limits{Security: o.Security, Connections: o.MaxConnections, Full: s.refused})
	open, closed := context.WithCancel(ctx)
	if o.Security.Authenticator != nil {
		s.wg.Go(func() { s.checkLogins(open) })
	}
	listener.Accept(ctx, l, s.open, func(err error, pause time.Duration) {
		o.Logger.Warn("kafka listener refuses", "err", err, "pause", pause)
	})
	closed()
	s.drain()
	return nil
}

func newServer(p broker.Port, o Options, self endpoint) *server {
	return &server{
		port: p, o: o, self: self, conns: map[*conn]struct{}{},
		cutOffs: listener.NewCutOffLog(o.Logger, "kafka"), listings: make(chan struct{}, maxListings),
	}
}

// refused tells of a connection that was one too many.
func (s *server) refused(nc net.Conn) {
	s.o.Observer.Closed(CauseLimit)
	s.o.Security.Reject(nc.RemoteAddr().String(), listener.Full, fmt.Errorf("too many connections: the limit is %d", s.o.MaxConnections))
}

// open starts a connection.
func (s *server) open(nc net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := newConn(s, nc)
	s.conns[c] = struct{}{}
	s.wg.Add(1)
	s.o.Observer.Opened()
	go func() {
		defer s.wg.Done()
		c.run()
		s.forget(c)
	}()
}

func (s *server) forget(c *conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.o.Observer.Closed(c.ended())
}

// drain ends all connections: those that are still busy after DrainTimeout at once.
func (s *server) drain() {
	s.each(func(c *conn) { c.endReading(CauseDrain) })
	late := time.AfterFunc(s.o.DrainTimeout, func() {
		s.each(func(c *conn) { c.kill(CauseDrain) })
	})
	defer late.Stop()
	s.wg.Wait()
}

func (s *server) each(fn func(*conn)) {
	s.mu.Lock()
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	for _, c := range conns {
		fn(c)
	}
}

package listeners

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/observe"
)

// DrainTimeout bounds how long a gateway may take to finish its requests when the node closes.
const DrainTimeout = 10 * time.Second

// Config is what all listeners share. All fields are required.
type Config struct {
	Protection *protection.Protection // also has the addresses
	Memory     *memory.Budget
	Metrics    *observe.Metrics
	Probes     *probe.Prober

	Logger *slog.Logger
	Now    func() time.Time
}

// Set is the client listeners of a node. A listener that is not open is nil. The start of the node sets them, one after the other.
type Set struct {
	Kafka, GRPC, NATS, NATSWebSocket, HTTP, Postgres *Listener

	c     Config
	named []*Listener // more for Kafka
}

// New returns a set with no listener open.
func New(c Config) *Set { return &Set{c: c} }

// Listener is an open listener. Its methods accept nil.
type Listener struct {
	name       string // of a named Kafka listener
	socket     net.Listener
	advertised string // the address that clients are given

	cancel context.CancelFunc // nil until it is served
	done   chan error
}

// open returns nil for a listener that is not configured. An empty advertised address means the one that it listens on.
func open(d listener.Door, advertised string) (*Listener, error) {
	socket, err := d.Open()
	if socket == nil {
		return nil, err
	}
	return Wrap(socket, advertised), nil
}

// Wrap makes a Listener of an open socket.
func Wrap(socket net.Listener, advertised string) *Listener {
	return &Listener{socket: socket, advertised: cmp.Or(advertised, socket.Addr().String()), done: make(chan error, 1)}
}

// Listens is the "host:port" of the socket, or empty.
func (l *Listener) Listens() string {
	if l == nil {
		return ""
	}
	return l.socket.Addr().String()
}

// Advertised is the "host:port" that clients are given, or empty.
func (l *Listener) Advertised() string {
	if l == nil {
		return ""
	}
	return l.advertised
}

// Drain makes the gateway stop accepting, and finish the requests in flight. It does not block.
func (l *Listener) Drain() {
	if l != nil && l.cancel != nil {
		l.cancel()
	}
}

// close drains a listener and waits for it.
func (l *Listener) close() error {
	switch {
	case l == nil:
		return nil
	case l.cancel == nil: // the start has failed before it was served, or the gateway of another listener serves it
		listener.Close(l.socket)
		return nil
	}
	l.cancel()
	return <-l.done
}

// serve runs a gateway on a listener.
func (s *Set) serve(l *Listener, protocol string, gateway func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	go func() {
		err := gateway(ctx)
		if err != nil {
			s.c.Logger.Error(protocol+" listener closed unexpectedly", "err", err)
		}
		l.done <- err
	}()
}

// withoutHTTP has the listeners that close first, by name.
func (s *Set) withoutHTTP() map[string]*Listener {
	return map[string]*Listener{"kafka": s.Kafka, "grpc": s.GRPC, "nats": s.NATS, "websocket": s.NATSWebSocket, "postgres": s.Postgres}
}

// SecurityNotes lists the security warnings of the open listeners.
func (s *Set) SecurityNotes() []string {
	all, served := s.withoutHTTP(), map[string]protection.Addresses{}
	all["http"] = s.HTTP
	for name, l := range all {
		if l != nil {
			served[name] = protection.Addresses{Listens: l.Listens(), Advertised: l.advertised}
		}
	}
	return s.c.Protection.Notes(served)
}

// Close drains all listeners but HTTP's concurrently, and waits for them. It also closes the sockets that the embedding program has
// given, and that were never opened.
func (s *Set) Close() error {
	all := slices.Clone(s.named)
	for name, l := range s.withoutHTTP() {
		if l == nil {
			listener.Close(s.c.Protection.Listener(name).Door.Given)
		}
		all = append(all, l)
	}
	for _, l := range all {
		l.Drain()
	}
	var errs []error
	for _, l := range all {
		errs = append(errs, l.close())
	}
	return errors.Join(errs...)
}

// CloseHTTP is Close for the HTTP listener. It comes last, so that a node that is slow to close can be inspected.
func (s *Set) CloseHTTP() error {
	if s.HTTP == nil {
		listener.Close(s.c.Protection.Listener("http").Door.Given)
	}
	return s.HTTP.close()
}

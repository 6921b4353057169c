package probe

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// maxAbandoned bounds the failed probes whose addresses a listener remembers.
const maxAbandoned = 256

// listenerSubject is one open listener.
type listenerSubject struct {
	protocol Protocol
	title    string   // "the Kafka listener on 127.0.0.1:9092"
	local    []string // the names under which connections from the node's own machine hold slots
	log      *slog.Logger

	// socket is nil for any listener but a plain TCP one. Its Addr may then be made up, and belong to another program; or it may
	// expect a preamble of its own, as one behind the PROXY protocol does.
	socket             *net.TCPListener
	tls, authenticates bool

	slots     atomic.Pointer[func() listener.Occupancy] // nil until the gateway accepts
	current   atomic.Pointer[string]                    // the local address of the probe that is connected now
	abandoned atomic.Pointer[[]string]                  // those of the failed probes since the last answer, which the gateway may accept late

	reached, reportedUnreachable bool
}

// AddListener watches a listener. name is empty for the default one of its protocol. The gateway must be given the returned Security
// in place of security: it reports the listener's slots, and keeps probes out of quotas and of the reports of rejected connections.
func (p *Prober) AddListener(protocol Protocol, name string, l net.Listener, security listener.Security) listener.Security {
	s := &listenerSubject{protocol: protocol, log: p.log, tls: security.TLS != nil, authenticates: security.Authenticator != nil}
	s.socket, _ = l.(*net.TCPListener)
	s.abandoned.Store(&[]string{})
	for _, address := range []string{"", "127.0.0.1:0", "[::1]:0", l.Addr().String()} {
		s.local = append(s.local, listener.Origin{Remote: address}.Network())
	}
	status, title := Status{Name: protocol.name}, protocol.title+" listener"
	if name != "" {
		status.Name, title = status.Name+"/"+name, title+" "+name
	}
	s.title = fmt.Sprintf("the %s on %s", title, l.Addr())
	p.subjects = append(p.subjects, &watched{Status: status, subject: s, patience: listenerRounds})

	shared := security.Limited // of another listener with the same slots
	security.Limited = func(read func() listener.Occupancy) {
		if s.slots.Store(&read); shared != nil {
			shared(read)
		}
	}
	if security.Quotas != nil {
		security.Quotas = exempting{security.Quotas, s}
	}
	if report := security.Rejected; report != nil {
		security.Rejected = func(remote string, why listener.Reason, err error) {
			if !s.isProbe(remote) && !slices.Contains(*s.abandoned.Load(), remote) {
				report(remote, why, err)
			}
		}
	}
	return security
}

// isProbe reports whether a connection comes from the probe, whose socket is still open and holds that address.
func (s *listenerSubject) isProbe(remote string) bool {
	current := s.current.Load()
	return current != nil && *current == remote
}

// exempting charges everybody but the probe. Without authentication it would share a quota with clients, and be throttled with them.
type exempting struct {
	listener.Quotas
	s *listenerSubject
}

// Charge implements listener.Quotas.
func (e exempting) Charge(who caller.Who, use listener.Use) time.Duration {
	if e.s.isProbe(who.Remote) {
		return 0
	}
	return e.Quotas.Charge(who, use)
}

func (s *listenerSubject) check(ctx context.Context) (Problem, bool) {
	// A full listener is not dialled: the probe would take the slot of a client, or be rejected with a line in the log.
	if read := s.slots.Load(); read != nil {
		if o := (*read)(); o.Used >= o.Limit {
			return s.fullProblem(o), false
		}
	}
	if s.socket == nil {
		return Problem{}, false
	}
	if isClosed(s.socket) { // its port may be another program's by now
		return Problem{Cause: s.title + " is closed", Remedy: "restart the node"}, false
	}
	c, err := dial(ctx, s.socket.Addr().(*net.TCPAddr))
	if err != nil {
		return s.dialProblem(err), false
	}
	s.reached = true
	if err := s.exchange(ctx, c); err != nil {
		return s.problemOf(err), false
	}
	return Problem{}, true
}

// fullProblem judges a listener whose slots are all in use. While any client has two, a new client gets a slot at its expense, and
// greedy clients must not take the node out of service. But if the node's own address has most slots, it may be a proxy's, behind which
// all clients are rejected, as the probe would be.
func (s *listenerSubject) fullProblem(o listener.Occupancy) Problem {
	if proxied := 2*o.Held > o.Limit && slices.Contains(s.local, o.Client); o.Held > 1 && !proxied {
		return Problem{}
	}
	return Problem{
		Cause:  fmt.Sprintf("%s has no slot for a new client: all %d are in use, %d of them by %q", s.title, o.Limit, o.Held, o.Client),
		Remedy: "close idle connections of that client, or spread the clients over more nodes",
	}
}

func isClosed(l *net.TCPListener) bool {
	raw, err := l.SyscallConn()
	return err != nil || raw.Control(func(uintptr) {}) != nil
}

// dial connects to the address of a listener, and to loopback for a wildcard.
func dial(ctx context.Context, at *net.TCPAddr) (*net.TCPConn, error) {
	connect := func(ip net.IP) (*net.TCPConn, error) {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", (&net.TCPAddr{IP: ip, Port: at.Port, Zone: at.Zone}).String())
		if err != nil {
			return nil, err
		}
		return c.(*net.TCPConn), nil
	}
	ipv4Loopback := net.IPv4(127, 0, 0, 1)
	switch {
	case !at.IP.IsUnspecified():
		return connect(at.IP)
	case at.IP.To4() != nil:
		return connect(ipv4Loopback)
	}
	c, err := connect(net.IPv6loopback)
	if err != nil && !isUnanswered(err) { // many containers have no ::1, and Go's wildcard takes both families
		return connect(ipv4Loopback)
	}
	return c, err
}

func isTimeout(err error) bool {
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)
}

// isUnanswered reports whether a dial has left this process, as opposed to failing for lack of a route, a port or a permission.
func isUnanswered(err error) bool { return isTimeout(err) || errors.Is(err, syscall.ECONNREFUSED) }

// dialProblem decides whether clients feel what has kept the probe from connecting. They do not if a firewall or a sandbox keeps the
// node from dialling itself, so a listener must have been reached before.
func (s *listenerSubject) dialProblem(err error) Problem {
	switch {
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return Problem{
			Cause:  s.title + " cannot accept connections: the node has too many open files",
			Remedy: "close connections, or raise the limit (ulimit -n)",
		}
	case s.reached && isUnanswered(err):
		return s.problemOf(err)
	case !s.reportedUnreachable:
		s.reportedUnreachable = true
		s.log.Info("a listener cannot be probed: the node cannot connect to it", "err", err)
	}
	return Problem{}
}

func (s *listenerSubject) problemOf(err error) Problem {
	if refused, ok := errors.AsType[refusal](err); ok {
		return Problem{Cause: fmt.Sprintf("%s rejects requests: %s", s.title, refused), Remedy: "find the client that overloads it, and stop it"}
	}
	cause := fmt.Sprintf("%s does not answer: %v", s.title, err)
	if isTimeout(err) {
		cause = fmt.Sprintf("%s does not answer within %s", s.title, timeout)
	}
	return Problem{
		Cause: cause, Remedy: "give the node more CPU if it is overloaded; otherwise save /debug/pprof/goroutine for a report, and restart it",
	}
}

// exchange sends the protocol's request over a connection, and closes it.
func (s *listenerSubject) exchange(ctx context.Context, socket *net.TCPConn) error {
	local := socket.LocalAddr().String()
	s.current.Store(&local)
	interrupt := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })
	c := newConn(socket, s.tls, s.authenticates)
	err := s.protocol.exchange(c)
	var abandoned []string
	if err == nil {
		c.finish()
	} else {
		before := *s.abandoned.Load()
		abandoned = append(slices.Clone(before[max(0, len(before)-maxAbandoned+1):]), local)
	}
	interrupt()
	s.abandoned.Store(&abandoned)
	s.current.Store(nil)
	_ = socket.Close() // the result is known
	return err
}

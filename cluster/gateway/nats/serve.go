package nats

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"maps"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

// maxRefusals is how many connections beyond the limit are told so at one time. Further ones are closed without a word.
const maxRefusals = 128

// server is the gateway of one node.
type server struct {
	o       Options
	service router.Service  // nil: there is none
	info    nats.Info       // the INFO that all clients get
	authCtx context.Context // bounds authentications; ends when the listener closes

	pending  atomic.Int64 // pending output of all connections, in bytes
	shedding sync.Mutex
	cutOffs  *listener.CutOffLog

	mu     sync.Mutex
	conns  map[*conn]struct{}
	lastID uint64

	reading sync.WaitGroup // connections that may still offer something to the service
	served  chan struct{}  // closed when the service has sent its last response
	running sync.WaitGroup
}

// Serve takes connections from l and from Options.WebSocket, one of which may be nil, and serves them. It blocks until ctx ends or both
// are closed; then it reads nothing more, closes the service, writes what waits for at most DrainTimeout, ends the connections and
// returns when all its goroutines have ended. It closes l.
func Serve(ctx context.Context, l net.Listener, o Options) {
	s := &server{o: o.withDefaults(), conns: map[*conn]struct{}{}, served: make(chan struct{})}
	s.cutOffs = listener.NewCutOffLog(s.o.Logger, listenerName)
	if s.o.Router == nil {
		s.o.Router = router.New(router.Options{})
		defer s.o.Router.Close()
	}
	authCtx, cancelAuth := context.WithCancel(context.Background())
	defer cancelAuth()
	s.authCtx = authCtx
	limits := listener.Limits{Security: o.Security, Connections: s.o.MaxConnections, Overflow: maxRefusals, Full: s.dropped}
	limit := listener.SharedLimit(limits)
	if o.Security.Authenticator != nil {
		version := o.Rules.MetadataVersion()
		s.running.Go(func() { s.watchRights(authCtx, version) })
	}
	if o.Service != nil {
		s.service = o.Service(s.o.Router)
	}
	if s.info = s.describe(); l != nil {
		locate(&s.info, l)
	}
	s.o.Router.WatchAddresses(s.tellAddresses)
	var accepting sync.WaitGroup
	if o.WebSocket != nil {
		accepting.Go(func() { s.accept(ctx, limit(o.WebSocket), true) })
	}
	if l != nil {
		s.o.Router.Advertise(o.Advertised)
		s.accept(ctx, limit(l), false)
		s.o.Router.Advertise("")
	}
	accepting.Wait()
	s.drain(cancelAuth)
}

func (s *server) accept(ctx context.Context, l net.Listener, webSocket bool) {
	listener.Accept(ctx, l, func(nc net.Conn) { s.open(nc, webSocket) }, func(err error, pause time.Duration) {
		s.o.Logger.Warn("nats listener refuses", "err", err, "pause", pause)
	})
}

func (s *server) describe() nats.Info {
	info := nats.Info{
		ServerID: rand.Text(), ServerName: s.o.Name, Cluster: s.o.Cluster, Version: Version, Protocol: 1, Go: runtime.Version(),
		Headers: true, MaxPayload: nats.MaxPayloadBytes,
	}
	info.AuthRequired = s.o.Security.Authenticator != nil
	if config := s.o.Security.TLS; config != nil {
		info.TLSRequired, info.TLSVerify = true, config.ClientAuth == tls.RequireAndVerifyClientCert
	}
	if s.service != nil {
		info.JetStream, info.APILevel = true, s.o.APILevel
	}
	return info
}

// locate sets the address of a listener in an INFO.
func locate(info *nats.Info, l net.Listener) {
	if host, port, err := net.SplitHostPort(l.Addr().String()); err == nil {
		info.Host = host
		info.Port, _ = strconv.Atoi(port) // clients do not need it
	}
}

// addresses returns the NATS addresses of the cluster, if there are or have been other nodes. Clients forget those that are left
// out.
func (s *server) addresses(always bool) []string {
	all := s.o.Router.Addresses()
	if s.o.Advertised != "" && (always || len(all) > 0) {
		all = append(all, s.o.Advertised)
	}
	return all
}

func (s *server) tellAddresses() {
	addresses := s.addresses(true)
	for _, c := range s.all() {
		if c.takesInfo.Load() && !c.webSocket {
			c.sayInfo(addresses)
		}
	}
}

// dropped counts a connection over the limit that was closed without an error message.
func (s *server) dropped(net.Conn) {
	s.o.Observer.Opened()
	s.o.Observer.Closed(CauseLimit)
}

// open starts a connection.
func (s *server) open(nc net.Conn, webSocket bool) {
	tooMany := !s.o.Security.Enabled() && listener.Admit(nc) != nil // with security, Admit follows authentication
	s.o.Observer.Opened()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastID++
	c := newConn(s, nc, s.lastID)
	c.nc = bare(nc) // for writev and CloseWrite
	c.webSocket = webSocket
	s.conns[c] = struct{}{}
	s.reading.Add(1)
	s.running.Go(func() {
		cause := c.run(tooMany)
		s.mu.Lock()
		delete(s.conns, c)
		s.mu.Unlock()
		s.o.Observer.Closed(cause)
	})
}

// drain closes all connections. Those that have not read their pending output after DrainTimeout are closed at once.
func (s *server) drain(cancelAuth func()) {
	conns := s.all()
	for _, c := range conns {
		c.end(CauseDrain, nil)
	}
	cancelAuth()
	s.reading.Wait()
	if s.service != nil {
		s.service.Close()
	}
	close(s.served)
	late := time.AfterFunc(s.o.DrainTimeout, func() {
		for _, c := range conns {
			c.kill(CauseDrain, nil)
		}
	})
	defer late.Stop()
	s.running.Wait()
}

func (s *server) all() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

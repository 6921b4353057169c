package postgres

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
)

// maxOverflow is how many connections beyond the limit are read at one time, to send them an error or take their cancel request.
const maxOverflow = 128

// server is the gateway on one listener.
type server struct {
	Options
	engine  Engine
	cutOffs *listener.CutOffLog
	spools  *tempfile.Space

	mu      sync.Mutex
	conns   map[uint32]*conn // by process ID
	running sync.WaitGroup
}

// Serve takes connections from l and serves them. It blocks until ctx ends or l is closed; then it cancels the running statements,
// tells the clients, and returns when all its goroutines have ended. It closes l.
func Serve(ctx context.Context, l net.Listener, engine Engine, o Options) {
	s := &server{Options: o.withDefaults(), engine: engine, conns: map[uint32]*conn{}}
	s.cutOffs = listener.NewCutOffLog(s.Logger, "postgres")
	s.spools = &tempfile.Space{Disk: s.CopyDisk, Fair: true}
	ctx, stop := context.WithCancel(ctx)
	if s.Security.Authenticator != nil {
		s.running.Go(func() { s.recheckCredentials(ctx) })
	}
	l = listener.Limit(l, listener.Limits{Security: s.Security, Connections: s.MaxConnections, Overflow: maxOverflow, Full: s.dropped})
	listener.Accept(ctx, l, s.open, func(err error, backoff time.Duration) {
		s.Logger.Warn("postgres listener cannot accept", "err", err, "backoff", backoff)
	})
	stop()
	for _, c := range s.all() {
		c.end(fatal(CauseDrain, adminShutdown, "the node is closing; connect to another one"))
	}
	s.running.Wait()
}

func (s *server) dropped(net.Conn) {
	s.Observer.Opened()
	s.Observer.Closed(CauseLimit)
}

func (s *server) open(socket net.Conn) {
	s.Observer.Opened()
	c := newConn(s, socket)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c.key.ProcessID == 0 || s.conns[c.key.ProcessID] != nil {
		c.key = newKey()
	}
	s.conns[c.key.ProcessID] = c
	s.running.Go(func() {
		cause := c.run()
		s.mu.Lock()
		delete(s.conns, c.key.ProcessID)
		s.mu.Unlock()
		s.Observer.Closed(cause)
	})
}

// newKey makes the process ID random too, because the key is all that authorizes a cancel request.
func newKey() pgproto3.BackendKeyData {
	random := make([]byte, 8)
	_, _ = rand.Read(random) // it never fails
	return pgproto3.BackendKeyData{ProcessID: binary.BigEndian.Uint32(random) >> 1, SecretKey: random[4:]}
}

func (s *server) cancel(request *pgproto3.CancelRequest) {
	s.mu.Lock()
	c := s.conns[request.ProcessID]
	s.mu.Unlock()
	if c != nil && subtle.ConstantTimeCompare(c.key.SecretKey, request.SecretKey) == 1 {
		c.cancelStatement()
	}
}

// recheckCredentials closes the connections of deleted users, and those whose token or certificate has expired.
func (s *server) recheckCredentials(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(listener.RecheckInterval):
		}
		for _, c := range s.all() {
			if p := c.principal.Load(); p != nil {
				if err := s.Security.Authenticator.Check(p); err != nil {
					c.end(&disconnect{CauseLogin, err})
				}
			}
		}
	}
}

func (s *server) all() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.conns))
}

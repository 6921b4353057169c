package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/internal/places"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// unblockTimeout is how long an HTTP/2 stream that is cut off may take to end. Then its whole connection is not being read.
const unblockTimeout = time.Second

// Limits says what the requests of one listener may hold, and for how long. The zero value limits no memory.
type Limits struct {
	// Requests and Responses are the node's memory for bodies and for unsent responses.
	Requests, Responses *budget.Pool
	// BodyPatience is how long a body may wait for memory, and how long its next part may take. Zero is the constant BodyPatience.
	BodyPatience time.Duration
	// Multiplexed is how many requests of HTTP/2 may run at a time; zero is any number. The connection limit bounds the others.
	Multiplexed int
	// Logger takes a line for each client that is cut off; nil drops them.
	Logger *slog.Logger
}

// Meter charges bodies and responses to the node's memory, and cuts off clients that stall. It is safe for concurrent use.
type Meter struct {
	limits    Limits
	responses *unsent.Share
	cutOffs   *listener.CutOffLog

	multiplexed, checks *places.Counter // health checks have places of their own, so that no other request keeps them out
}

// NewMeter returns the meter of one listener.
func NewMeter(l Limits) *Meter {
	l.BodyPatience = cmp.Or(l.BodyPatience, BodyPatience)
	log := cmp.Or(l.Logger, slog.New(slog.DiscardHandler))
	return &Meter{
		limits: l, responses: unsent.NewShare(l.Responses), cutOffs: listener.NewCutOffLog(log, "http"),
		multiplexed: places.New(l.Multiplexed), checks: places.New(l.Multiplexed),
	}
}

// Wrap returns a handler whose requests are metered. The server's ConnContext must call WithConn.
func (m *Meter) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor > 1 && m.limits.Multiplexed > 0 {
			open, address := m.multiplexed, listener.Origin{Remote: r.RemoteAddr}.Network()
			if r.URL.Path == "/healthz" || r.URL.Path == "/readyz" || r.URL.Path == "/healthcheck" {
				open = m.checks
			}
			if open.Take(address) != nil {
				http.Error(w, "too many HTTP/2 requests are in progress; try again in a moment", http.StatusTooManyRequests)
				return
			}
			defer open.Give(address)
		}
		t := m.open(w, r)
		defer t.close()
		next.ServeHTTP(t, r)
	})
}

// connection is what the requests of one connection share.
type connection struct {
	net.Conn
	socket  *listener.Socket
	keepsUp atomic.Bool // it has sent a whole body that was watched
}

type connectionKey struct{}

// WithConn returns the context for the requests of a connection.
func WithConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, &connection{Conn: c, socket: listener.NewSocket(c)})
}

func (c *connection) abort() {
	if c.Conn != nil {
		c.socket.DiscardOnClose()
		listener.Abort(c.Conn)
	}
}

// transfer is the memory of one request, and the writer of its response.
type transfer struct {
	http.ResponseWriter
	m       *Meter
	request *http.Request
	conn    *connection // without a Conn for a request in the process
	control *http.ResponseController

	user, client string
	responses    *unsent.Account
	reader       *unsent.Reader
	fetches      sync.WaitGroup
	reported     atomic.Bool

	mu       sync.Mutex
	watch    *budget.Watch
	query    *budget.Account // see WatchQuery
	body     *budget.Account // of a body that stays charged until the response is written
	sending  bool
	pinned   bool      // the route has set a deadline during this write, which progress does not extend
	deadline time.Time // the last that the route has set
	unblock  *time.Timer
	cut      bool
	closed   bool // the handler has returned, so control must not be used
}

func (m *Meter) open(w http.ResponseWriter, r *http.Request) *transfer {
	t := &transfer{ResponseWriter: w, m: m, request: r, control: http.NewResponseController(w)}
	if t.conn, _ = r.Context().Value(connectionKey{}).(*connection); t.conn == nil {
		t.conn = &connection{}
	}
	t.client = listener.Origin{Remote: r.RemoteAddr}.Network()
	t.responses = m.responses.Account(t.client)
	return t
}

// transferOf finds the transfer below any wrappers of w, or returns nil.
func transferOf(w http.ResponseWriter) *transfer {
	for {
		switch at := w.(type) {
		case *transfer:
			return at
		case interface{ Unwrap() http.ResponseWriter }:
			w = at.Unwrap()
		default:
			return nil
		}
	}
}

// chargeTo names the caller once it has authenticated.
func (t *transfer) chargeTo(who broker.Who) {
	if who.Principal != nil {
		t.user = who.Principal.Name
		t.client = budget.ClientName(t.user, "")
		t.responses.Rename(t.client)
	}
}

func (t *transfer) close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.responses.Close()
	t.fetches.Wait()
}

// Unwrap lets http.ResponseController find the connection.
func (t *transfer) Unwrap() http.ResponseWriter { return t.ResponseWriter }

// SetWriteDeadline is for http.ResponseController.
func (t *transfer) SetWriteDeadline(deadline time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cut {
		return os.ErrDeadlineExceeded
	}
	t.pinned, t.deadline = t.sending, deadline
	return t.control.SetWriteDeadline(deadline)
}

// Write implements http.ResponseWriter. Each piece of a large response that the client takes earns it the time for the next.
func (t *transfer) Write(b []byte) (written int, err error) {
	if len(b) <= budget.Allowance/4 { // net/http buffers that much
		return t.ResponseWriter.Write(b)
	}
	watch, end := t.beginSend(len(b))
	defer func() { end(err) }()
	for {
		n, err := t.ResponseWriter.Write(b[written:min(len(b), written+2*PieceBytes)])
		watch.Moved(n)
		if written += n; err != nil || written == len(b) {
			return written, err
		}
		t.extendWrite()
	}
}

func (t *transfer) extendWrite() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if next := time.Now().Add(budget.StallTimeout); !t.cut && !t.pinned && next.After(t.deadline) {
		_ = t.control.SetWriteDeadline(next) // if this fails, so does the next write
	}
}

// beginSend charges bytes that are written until end is called, and watches the client. Inside another send it adds nothing.
func (t *transfer) beginSend(bytes int) (_ *budget.Watch, end func(error)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sending {
		return t.watch, func(error) {}
	}
	if t.watch == nil {
		t.watch = t.responses.Watch(budget.StallTimeout, t.cutOffReader).Also(t.body).WhileAwaited(t.query)
		if t.request.ProtoMajor == 1 && t.conn.Conn != nil {
			t.watch.Sending(t.conn.socket)
		}
	}
	t.responses.Force(int64(bytes))
	t.sending, t.pinned = true, false
	t.watch.Begin()
	return t.watch, func(err error) {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.report(t.responses.Held(), errors.New("the client has not read the response in time"))
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		t.watch.End()
		t.sending = false
		t.responses.Give(int64(bytes))
		if t.unblock != nil {
			t.unblock.Stop()
		}
	}
}

func (t *transfer) cutOffReader(stall budget.Stall) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return
	}
	t.report(stall.Held, stall)
	if t.cut = true; t.request.ProtoMajor == 1 {
		t.conn.abort()
	} else if t.sending {
		t.unblock = time.AfterFunc(unblockTimeout, t.conn.abort)
	}
	_ = t.control.SetWriteDeadline(time.Unix(1, 0)) // if this fails, the connection is closed already
}

// report logs that the client is cut off, once.
func (t *transfer) report(held int64, why error) {
	if !t.reported.Swap(true) {
		t.reporter()(held, why)
	}
}

func (t *transfer) reporter() func(held int64, why error) {
	log, r := t.m.cutOffs, t.request
	client := listener.CutOff{User: t.user, Remote: r.RemoteAddr, Method: fmt.Sprintf("%s %.200s", r.Method, r.URL.Path)}
	return func(held int64, why error) {
		client.Held, client.Why = held, why
		log.Add(client)
	}
}

// CutOffReporter returns a function that logs that the caller is cut off, for use after the call.
func (c *Call) CutOffReporter() func(held int64, why error) { return c.transfer.reporter() }

// Memory is the account of the call's response. The router closes it.
func (c *Call) Memory() *unsent.Account { return c.transfer.responses }

// WatchQuery names the account of a query whose memory waits for the client to read. Call it before the first write.
func (c *Call) WatchQuery(a *budget.Account) {
	c.transfer.mu.Lock()
	defer c.transfer.mu.Unlock()
	c.transfer.query = a
}

// NewAccount opens an account of the caller for records that outlast the call. It needs a Close.
func (c *Call) NewAccount() *unsent.Account { return c.transfer.m.responses.Account(c.transfer.client) }

// Fetch is Port.Fetch with the response charged to the call: see unsent.Reader. The caller must wait for done.
func (c *Call) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	t := c.transfer
	if t.reader == nil {
		t.reader = t.responses.Reader(c.Port, t.fetches.Go)
	}
	return t.reader.Fetch(f, done)
}

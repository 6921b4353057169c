package nats

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

const (
	// trimInterval is how often a buffer that has grown is considered for shrinking.
	trimInterval = time.Second
	// maxBusy caps the time that one read is charged to a quota. Anything longer was spent waiting.
	maxBusy = 20 * time.Millisecond
	// maxPings is how many pings a client may leave unanswered.
	maxPings = 2
)

// reader reads a connection and executes its operations. Its only timer is the socket's read deadline.
type reader struct {
	c     *conn
	route *router.Conn
	in    input
	op    nats.Operation
	from  io.Reader
	who   caller.Who // after CONNECT
	user  *user      // nil without authentication

	options   nats.Connect
	connected bool
	session   router.Session // nil before CONNECT, and without a service
	greeted   bool           // its first PING has been answered
	said      bool           // there is output for which the writer must be woken
	published int            // since the last read
	produced  int            // their bytes

	connectBy time.Time
	pingAt    time.Time
	pings     int
	heard     bool // data arrived since pingAt was set

	watch   *budget.Watch
	watched bool // an operation is incomplete, and its buffer is charged
}

func newReader(c *conn, route *router.Conn) *reader {
	now := time.Now()
	return &reader{
		c: c, route: route, from: c.nc, watch: c.watchInput(),
		in:      input{pool: c.s.o.Requests, accounts: c.requests, budget: c.requests.restricted, buffer: make([]byte, smallBytes)},
		options: nats.DefaultConnect(), connectBy: now.Add(c.s.o.ConnectTimeout), pingAt: now.Add(c.s.o.PingInterval),
	}
}

// run reads until the connection has ended. in is nil without authentication.
func (r *reader) run(in *authResult) {
	defer r.in.close()
	defer r.setWatched(false)
	r.recovering(func() {
		if in != nil {
			r.from = io.MultiReader(bytes.NewReader(in.early), r.from)
			r.who.Principal = in.principal
			r.connect(in.options)
			r.sendOK()
			r.flush()
		}
		// Invariant: ended is checked after every deadline is set, because that may have replaced the deadline that end has set.
		for r.setAlarm(time.Now()); !r.c.ended(); {
			r.setWatched(r.in.filled > 0 && r.in.charged())
			r.watch.Resume()
			n, err := r.from.Read(r.in.free())
			if n > 0 {
				r.watch.Pause() // the time until the next read is the node's
				r.watch.Moved(n)
				r.take(n)
			}
			if errors.Is(err, os.ErrDeadlineExceeded) {
				r.onDeadline(time.Now())
			} else if err != nil {
				r.c.endByRead(err)
			}
		}
	})
	if r.session != nil {
		r.recovering(r.session.Close)
	}
	if r.user != nil {
		r.user.close()
	}
}

func (r *reader) setWatched(watched bool) {
	switch {
	case watched == r.watched:
	case watched:
		r.watch.Begin()
	default:
		r.watch.End()
	}
	r.watched = watched
}

// recovering recovers a panic, so that it closes this connection rather than the process.
func (r *reader) recovering(work func()) {
	defer func() {
		if reason := recover(); reason != nil {
			r.c.s.o.Logger.Error("nats handler panicked", "remote", r.c.remote, "err", fmt.Sprint(reason), "stack", string(debug.Stack()))
			r.c.end(CausePanic, nil)
		}
	}()
	work()
}

// take executes all operations that a read has completed.
func (r *reader) take(n int) {
	if r.user != nil && !r.c.checkCredentials(r.who.Principal) {
		return
	}
	var begun time.Time
	quotas := r.c.s.o.Security.Quotas
	if quotas != nil && quotas.Any() {
		begun = time.Now()
	}
	r.heard = true
	rest := r.in.add(n)
	all, pending := len(rest), r.c.s.pending.Load()
	size, whole, err := nats.Parse(rest, &r.op)
	for ; whole; size, whole, err = nats.Parse(rest, &r.op) {
		if err = r.do(); err != nil {
			break
		}
		rest, pending = rest[size:], r.yieldToWriters(pending)
		r.setWatched(false)
	}
	r.op = nats.Operation{} // it would retain a buffer that has been replaced
	var pause time.Duration
	if !begun.IsZero() && len(rest) < all {
		pause = quotas.Charge(r.who, listener.Use{Produced: r.produced, Busy: min(time.Since(begun), maxBusy)})
	}
	r.flush()
	r.c.s.o.Observer.Received(r.published, n)
	r.published, r.produced = 0, 0
	if err != nil {
		r.c.end(CauseMalformed, err)
		return
	}
	before := len(r.in.buffer)
	if r.in.keep(rest, size, r.c.gone) && len(r.in.buffer) > before {
		r.setAlarm(time.Now())
	}
	if pause > 0 {
		select {
		case <-time.After(pause):
		case <-r.c.gone:
		}
	}
}

// flush passes on the buffered work.
func (r *reader) flush() {
	if r.said {
		r.said = false
		r.c.out.Wake()
	}
	r.route.Flush(r.c.gone)
	if r.session != nil {
		r.session.Flush()
	}
}

// onDeadline handles the timers that are due at the deadline.
func (r *reader) onDeadline(now time.Time) {
	o := &r.c.s.o
	if !r.connected && !now.Before(r.connectBy) {
		r.c.end(CauseTimeout, nats.ErrNoConnect)
	}
	r.in.trim()
	if !now.Before(r.pingAt) {
		switch {
		case r.heard:
			r.pings = 0
		case r.pings == maxPings:
			r.c.end(CauseTimeout, nats.ErrStale)
		default:
			r.pings++
			r.c.out.say(nats.Ping)
			r.c.out.Wake()
		}
		r.heard, r.pingAt = false, now.Add(o.PingInterval)
	}
	r.setAlarm(now)
}

// setAlarm sets the deadline to what is due next.
func (r *reader) setAlarm(now time.Time) {
	at := r.pingAt
	if !r.connected && r.connectBy.Before(at) {
		at = r.connectBy
	}
	if trim := now.Add(trimInterval); len(r.in.buffer) > smallBytes && trim.Before(at) {
		at = trim
	}
	_ = r.c.nc.SetReadDeadline(at) // if this fails, so does the next read
}

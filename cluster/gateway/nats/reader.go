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
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

const (
	// trimInterval is how often a buffer that has grown is looked at.
	trimInterval = time.Second
	// mostBusy bounds the time that one read counts for a quota. What takes longer has waited.
	mostBusy = 20 * time.Millisecond
	// maxPings is how many pings a client may leave unanswered.
	maxPings = 2
)

// reader reads a connection and does what it says. Its one timer is the deadline of the socket.
type reader struct {
	c     *conn
	route *router.Conn
	in    input
	op    nats.Operation
	from  io.Reader
	who   caller.Who // after CONNECT
	user  *user      // nil without a login

	options   nats.Connect
	connected bool
	session   router.Session // nil before CONNECT, and without a service
	greeted   bool           // its first PING has been answered
	said      bool           // something waits for the writer to be woken
	published int            // since the last read
	produced  int            // their bytes

	connectBy time.Time
	pingAt    time.Time
	pings     int
	heard     bool      // since pingAt was set
	stuck     time.Time // since when no operation has been finished although one has begun
}

func newReader(c *conn, route *router.Conn) *reader {
	now := time.Now()
	return &reader{
		c: c, route: route, from: c.nc, in: input{budget: c.s.o.MemberBytes, buffer: make([]byte, smallBytes)},
		options: nats.DefaultConnect(), connectBy: now.Add(c.s.o.ConnectTimeout), pingAt: now.Add(c.s.o.PingInterval),
	}
}

// run reads until the connection has ended. in is nil without a login.
func (r *reader) run(in *entry) {
	defer r.in.close()
	r.guarded(func() {
		if in != nil {
			r.from = io.MultiReader(bytes.NewReader(in.early), r.from)
			r.who.Principal = in.principal
			r.connect(in.options)
			r.agree()
			r.flush()
		}
		// Invariant: ended is asked after a deadline is set, which may have replaced the one that end has set.
		for r.setAlarm(time.Now()); !r.c.ended(); {
			n, err := r.from.Read(r.in.free())
			if n > 0 {
				r.take(n)
			}
			if errors.Is(err, os.ErrDeadlineExceeded) {
				r.ring(time.Now())
			} else if err != nil {
				r.c.end(CauseClient, nil)
			}
		}
	})
	if r.session != nil {
		r.guarded(r.session.Close)
	}
	if r.user != nil {
		r.user.close()
	}
}

// guarded makes a panic cost this connection, and not the process.
func (r *reader) guarded(work func()) {
	defer func() {
		if reason := recover(); reason != nil {
			r.c.s.o.Logger.Error("nats handler panicked", "remote", r.c.remote, "err", fmt.Sprint(reason), "stack", string(debug.Stack()))
			r.c.end(CausePanic, nil)
		}
	}()
	work()
}

// take does all that a read has made whole.
func (r *reader) take(n int) {
	if r.user != nil && !r.c.checkLogin(r.who.Principal) {
		return
	}
	var begun time.Time
	quotas := r.c.s.o.Security.Quotas
	if quotas != nil && quotas.Any() {
		begun = time.Now()
	}
	r.heard = true
	rest := r.in.add(n)
	all := len(rest)
	size, whole, err := nats.Parse(rest, &r.op)
	for ; whole; size, whole, err = nats.Parse(rest, &r.op) {
		if err = r.do(); err != nil {
			break
		}
		rest, r.stuck = rest[size:], time.Time{}
	}
	r.op = nats.Operation{} // it would keep a buffer that has been replaced
	var pause time.Duration
	if !begun.IsZero() && len(rest) < all {
		pause = quotas.Charge(r.who, listener.Use{Produced: r.produced, Busy: min(time.Since(begun), mostBusy)})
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
		r.stuck = time.Time{} // it may have waited for the memory
		r.setAlarm(time.Now())
	}
	if pause > 0 {
		select {
		case <-time.After(pause):
		case <-r.c.gone:
		}
	}
}

// flush passes on what has gathered.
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

// ring does what is due at the deadline.
func (r *reader) ring(now time.Time) {
	o := &r.c.s.o
	if !r.connected && !now.Before(r.connectBy) {
		r.c.end(CauseTimeout, nats.ErrNoConnect)
	}
	if r.in.trim(); r.in.filled == 0 || !r.in.charged() {
		r.stuck = time.Time{}
	} else if r.stuck.IsZero() {
		r.stuck = now
	} else if now.Sub(r.stuck) >= o.MessageTimeout {
		r.c.end(CauseTimeout, errUnfinished)
	}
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
	_ = r.c.nc.SetReadDeadline(at) // a socket that takes none fails at the next read
}

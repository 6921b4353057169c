package router

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

// Flow is the way that records go, and so the quota that they count for.
type Flow bool

// The flows.
const (
	Produce Flow = true
	Fetch   Flow = false
)

// Count charges bytes to the guest's quota. They are paid for before the next work, not after the last: so no answer waits in memory,
// and another connection saves nothing.
func (g *Guest) Count(f Flow, bytes int) { g.charge(f, bytes, true) }

// owed is the pause that the guest is about to make.
func (g *Guest) owed(f Flow) time.Duration { return g.charge(f, 1, false) }

func (g *Guest) charge(f Flow, bytes int, deferred bool) time.Duration {
	switch quotas := g.gate.Quotas; {
	case quotas == nil:
		return 0
	case f == Produce:
		return quotas.Charge(g.Who, listener.Use{Produced: bytes, Deferred: deferred})
	default:
		return quotas.Charge(g.Who, listener.Use{Fetched: bytes, Deferred: deferred})
	}
}

// Pay pauses an answer that goes on for all that is owed.
func (g *Guest) Pay(ctx context.Context, f Flow) error { return g.pause(ctx, f, g.owed(f)) }

// PayFirst pauses a request whose answer has not begun. Errors: fault.ThrottlingQuotaExceeded, that of ctx.
func (g *Guest) PayFirst(ctx context.Context, w http.ResponseWriter, f Flow) error {
	owed, err := g.owedFirst(w, f)
	if err == nil {
		err = g.pause(ctx, f, owed)
	}
	return err
}

// owedFirst refuses who owes more than one pause: the client would give up, and its request would hold a connection.
func (g *Guest) owedFirst(w http.ResponseWriter, f Flow) (time.Duration, error) {
	if owed := g.owed(f); owed < listener.MaxPause {
		return owed, nil
	}
	w.Header().Set("Retry-After", strconv.Itoa(int(listener.MaxPause.Seconds())))
	return 0, fault.New(fault.ThrottlingQuotaExceeded, "this client is more than %s ahead of its quota", listener.MaxPause).
		WithHint("try again then; `millstream quota ls` shows the rate")
}

func (g *Guest) pause(ctx context.Context, f Flow, owed time.Duration) error {
	if !listener.Pay(ctx.Done(), g.gate.Closing, owed, func() time.Duration { return g.owed(f) }) {
		return context.Cause(ctx)
	}
	return nil
}

// Moves is PayFirst for a route, before it reads the body. The call has all of its patience after it. With Produce, the body counts.
func (c *Call) Moves(f Flow) error {
	c.produces = f == Produce
	owed, err := c.owedFirst(c.Writer, f)
	if owed <= 0 {
		return err
	}
	if c.ContentLength != 0 { // without a body, the deadline would end the request
		_ = http.NewResponseController(c.Writer).SetReadDeadline(time.Now().Add(owed + BodyPatience)) // as in beginPatience
	}
	err = c.pause(c.unhurried.Context(), f, owed)
	c.beginPatience()
	return err
}

// Records is a body of records that goes on, after Duplex. It is read no faster than the quota allows. What is read is held until the
// route releases it.
func (c *Call) Records() io.Reader { return records{c} }

type records struct{ c *Call }

// Read implements io.Reader.
func (r records) Read(b []byte) (int, error) {
	if err := r.c.Pay(r.c.Context(), Produce); err != nil {
		return 0, err
	}
	n, err := r.c.Body.Read(b)
	r.c.Count(Produce, n)
	if _, busy := r.c.Hold(n); busy != nil {
		return 0, busy
	}
	return n, err
}

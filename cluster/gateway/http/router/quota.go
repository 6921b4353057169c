package router

import (
	"context"
	"io"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

// Flow selects the quota.
type Flow uint8

// The flows.
const (
	Produce Flow = iota
	Fetch
	Work // request time, which only calls of actors are charged
)

// Count charges bytes to the caller's quota. Throttling comes before the next work, not after this one, so no response waits in
// memory and a new connection does not avoid it.
func (g *Caller) Count(f Flow, bytes int) { g.charge(f, bytes, true) }

// CountWork is Count for the time that the node has worked for the caller.
func (g *Caller) CountWork(busy time.Duration) { g.Count(Work, int(busy)) }

// throttleTime is the throttle time that the caller is about to wait.
func (g *Caller) throttleTime(f Flow) time.Duration { return g.charge(f, 1, false) }

func (g *Caller) charge(f Flow, amount int, deferred bool) time.Duration {
	switch quotas := g.gate.Quotas; {
	case quotas == nil:
		return 0
	case f == Produce:
		return quotas.Charge(g.Who, listener.Use{Produced: amount, Deferred: deferred})
	case f == Work:
		return quotas.Charge(g.Who, listener.Use{Busy: time.Duration(amount), Deferred: deferred})
	default:
		return quotas.Charge(g.Who, listener.Use{Fetched: amount, Deferred: deferred})
	}
}

// AwaitQuota throttles a streaming response until the caller is within its quota.
func (g *Caller) AwaitQuota(ctx context.Context, f Flow) error {
	return g.pause(ctx, f, g.throttleTime(f))
}

// AwaitQuotaFirst throttles a request whose response has not begun. Errors: fault.ThrottlingQuotaExceeded, that of ctx.
func (g *Caller) AwaitQuotaFirst(ctx context.Context, w http.ResponseWriter, f Flow) error {
	throttleTime, err := g.throttleOrReject(w, f)
	if err == nil {
		err = g.pause(ctx, f, throttleTime)
	}
	return err
}

// throttleOrReject rejects a caller whose throttle time is MaxPause or more: the client would time out, and its request would hold a
// connection.
func (g *Caller) throttleOrReject(w http.ResponseWriter, f Flow) (time.Duration, error) {
	if throttleTime := g.throttleTime(f); throttleTime < listener.MaxThrottleTime {
		return throttleTime, nil
	}
	w.Header().Set("Retry-After", strconv.Itoa(int(listener.MaxThrottleTime.Seconds())))
	return 0, fault.New(fault.ThrottlingQuotaExceeded, "this client is more than %s ahead of its quota", listener.MaxThrottleTime).
		WithHint("try again then; `millstream quota ls` shows the rate")
}

func (g *Caller) pause(ctx context.Context, f Flow, throttleTime time.Duration) error {
	if !listener.Throttle(ctx.Done(), g.gate.Closing, throttleTime, func() time.Duration { return g.throttleTime(f) }) {
		return context.Cause(ctx)
	}
	return nil
}

// Throttle is AwaitQuotaFirst for a route, before it reads the body. The call's timeout restarts afterwards. With Produce, the body counts
// for the quota.
func (c *Call) Throttle(f Flow) error {
	c.produces = f == Produce
	throttleTime, err := c.throttleOrReject(c.Writer, f)
	if throttleTime <= 0 {
		return err
	}
	if c.ContentLength != 0 { // without a body, the deadline would end the request
		_ = http.NewResponseController(c.Writer).SetReadDeadline(time.Now().Add(throttleTime + BodyPatience)) // errors as in startTimeout
	}
	err = c.pause(c.noDeadline.Context(), f, throttleTime)
	c.startTimeout()
	return err
}

// Records returns a streamed body of records, after Duplex. It is read no faster than the quota allows. The bytes count against
// the budget until the route releases them.
func (c *Call) Records() io.Reader { return records{c} }

type records struct{ c *Call }

// Read implements io.Reader.
func (r records) Read(b []byte) (int, error) {
	if err := r.c.AwaitQuota(r.c.Context(), Produce); err != nil {
		return 0, err
	}
	n, err := r.c.ReadBody(b, math.MaxInt64)
	r.c.Count(Produce, n)
	return n, err
}

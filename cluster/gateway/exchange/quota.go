package exchange

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/entrance"
	"github.com/millstream-io/millstream/proto/fault"
)

// bodyPatience is how long a body may take after a pause, as the HTTP door has it without one.
const bodyPatience = 10 * time.Second

// Flow is the way that records go, and so the quota that they count for.
type Flow bool

// The flows.
const (
	Produce Flow = true
	Fetch   Flow = false
)

// Count charges bytes to the guest's quota, and returns the pause that is owed then. It is paid before the next work, not after the
// last: so no answer waits in memory, and another connection saves nothing.
func (g *Guest) Count(f Flow, bytes int) time.Duration {
	switch quotas := g.gate.Quotas; {
	case quotas == nil:
		return 0
	case f == Produce:
		return quotas.Charge(g.Who, entrance.Use{Produced: bytes})
	default:
		return quotas.Charge(g.Who, entrance.Use{Fetched: bytes})
	}
}

// Pay pauses an answer that goes on for all that is owed.
func (g *Guest) Pay(ctx context.Context, f Flow) error {
	for {
		owed := g.Count(f, 1)
		if over, err := g.pause(ctx, owed); !over || owed < entrance.MaxPause {
			return err
		}
	}
}

// PayFirst pauses a request whose answer has not begun. Errors: fault.ThrottlingQuotaExceeded, that of ctx.
func (g *Guest) PayFirst(ctx context.Context, w http.ResponseWriter, f Flow) error {
	owed, err := g.owedFirst(w, f)
	if err == nil {
		_, err = g.pause(ctx, owed)
	}
	return err
}

// owedFirst refuses who owes more than one pause: the client would give up, and its request would hold a connection.
func (g *Guest) owedFirst(w http.ResponseWriter, f Flow) (time.Duration, error) {
	if owed := g.Count(f, 1); owed < entrance.MaxPause {
		return owed, nil
	}
	w.Header().Set("Retry-After", strconv.Itoa(int(entrance.MaxPause.Seconds())))
	return 0, fault.New(fault.ThrottlingQuotaExceeded, "this client is more than %s ahead of its quota", entrance.MaxPause).
		WithHint("try again then; `millstream quota ls` shows the rate")
}

// pause reports whether the time is over. A member that closes holds nobody back.
func (g *Guest) pause(ctx context.Context, d time.Duration) (over bool, err error) {
	if d <= 0 {
		return true, nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true, nil
	case <-g.gate.Closing:
		return false, nil
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
}

// Moves is PayFirst for a route, before it reads the body. The call has all of its patience after it. With Produce, the body counts.
func (c *Call) Moves(f Flow) error {
	c.produces = f == Produce
	owed, err := c.owedFirst(c.Writer, f)
	if owed <= 0 {
		return err
	}
	if c.ContentLength != 0 { // without a body, the deadline would end the request
		_ = http.NewResponseController(c.Writer).SetReadDeadline(time.Now().Add(owed + bodyPatience)) // as in beginPatience
	}
	_, err = c.pause(c.unhurried.Context(), owed)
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

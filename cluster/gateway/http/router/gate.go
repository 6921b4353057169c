package router

import (
	"cmp"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	maxHeldBytes     = 256 << 20 // of all buffered bodies, and separately of all streamed bodies
	maxClientIDBytes = 255
)

// The errors of a gate, for sets that have their own error format.
var (
	ErrOtherOrigin = fault.New(fault.PolicyViolation, "a page of another origin may change nothing here").
			WithHint("send the request from its server, or use curl")
	ErrBusy = fault.New(fault.ThrottlingQuotaExceeded, "too many large requests are in progress").WithHint("try again in a moment")
)

// Gate admits requests: it checks their origin and authenticates them. All routes of one gate share a memory budget for bodies.
type Gate struct {
	// Who authenticates a request.
	Who func(http.ResponseWriter, *http.Request) (broker.Who, error)
	// Quotas count the bytes of records; nil counts nothing. Closing ends all throttling.
	Quotas  listener.Quotas
	Closing <-chan struct{}

	origins         http.CrossOriginProtection
	whole, streamed atomic.Int64 // bytes of bodies in memory
}

// Anonymous returns a gate that authenticates nobody, with a memory budget of its own. closeConn closes the connection after each
// response: at a listener that requires authentication it would only stay pending.
func Anonymous(closeConn bool) *Gate {
	return &Gate{Who: func(w http.ResponseWriter, _ *http.Request) (broker.Who, error) {
		if closeConn {
			w.Header().Set("Connection", "close")
		}
		return broker.Who{}, nil
	}}
}

// Caller is the caller of one request, with its share of the gate's budget. It is safe for concurrent use, except for MarkStreamed.
type Caller struct {
	// Who is the caller. Its ClientID is the header X-Client-Id, or else User-Agent.
	Who broker.Who

	gate   *Gate
	budget *atomic.Int64
	held   atomic.Int64
}

// admit checks the origin of a request and authenticates it. The Caller is not nil even with an error.
func (g *Gate) admit(w http.ResponseWriter, r *http.Request) (caller *Caller, err error) {
	caller = &Caller{gate: g, budget: &g.whole}
	if g.origins.Check(r) != nil {
		return caller, ErrOtherOrigin
	}
	if caller.Who, err = g.Who(w, r); err != nil {
		return caller, err
	}
	id := cmp.Or(r.Header.Get("X-Client-Id"), caller.Who.ClientID)
	caller.Who.ClientID = strings.ToValidUTF8(id[:min(len(id), maxClientIDBytes)], "")
	return caller, nil
}

// MarkStreamed marks the body as streamed, without a deadline. Call it before reading. Streamed bodies have their own budget: a client
// that stalls in many of them would otherwise leave no room for other requests.
func (g *Caller) MarkStreamed() { g.budget = &g.gate.streamed }

// Hold counts bytes of the body as they arrive, so a slow sender reserves nothing that it has not sent. It returns how many bytes
// this request holds, and ErrBusy if all requests together hold too many.
func (g *Caller) Hold(bytes int) (held int64, err error) {
	if g.budget.Add(int64(bytes)) > maxHeldBytes {
		err = ErrBusy
	}
	return g.held.Add(int64(bytes)), err
}

// Release returns bytes that Hold has counted to the budget.
func (g *Caller) Release(bytes int) { _, _ = g.Hold(-bytes) }

// ReleaseAll returns all of them.
func (g *Caller) ReleaseAll() { g.budget.Add(-g.held.Swap(0)) }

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
	maxHeldBytes     = 256 << 20 // of all bodies in hand, and again of those that go on
	maxClientIDBytes = 255
)

// The refusals of a gate, for routes that tell them in a form of their own.
var (
	ErrOtherOrigin = fault.New(fault.PolicyViolation, "a page of another origin may change nothing here").
			WithHint("let its server ask, or use curl")
	ErrBusy = fault.New(fault.ThrottlingQuotaExceeded, "too many large requests are in hand").WithHint("try again in a moment")
)

// Gate lets requests in, whatever the form of their answers. All routes behind one gate share a budget for bodies.
type Gate struct {
	// Who tells who a request is from, or why they are not let in.
	Who func(http.ResponseWriter, *http.Request) (broker.Who, error)
	// Quotas count the bytes of records; nil counts nothing. Closing ends their pauses.
	Quotas  listener.Quotas
	Closing <-chan struct{}

	origins        http.CrossOriginProtection
	whole, goingOn atomic.Int64 // bytes of bodies in hand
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

// Guest is one request at a gate. It is safe for concurrent use, but for GoesOn.
type Guest struct {
	// Who asks. Its ClientID is the header X-Client-Id, or else User-Agent.
	Who broker.Who

	gate   *Gate
	budget *atomic.Int64
	held   atomic.Int64
}

// admit looks at where a request comes from, and from whom. There is a guest also with an error.
func (g *Gate) admit(w http.ResponseWriter, r *http.Request) (guest *Guest, err error) {
	guest = &Guest{gate: g, budget: &g.whole}
	if g.origins.Check(r) != nil {
		return guest, ErrOtherOrigin
	}
	if guest.Who, err = g.Who(w, r); err != nil {
		return guest, err
	}
	id := cmp.Or(r.Header.Get("X-Client-Id"), guest.Who.ClientID)
	guest.Who.ClientID = strings.ToValidUTF8(id[:min(len(id), maxClientIDBytes)], "")
	return guest, nil
}

// GoesOn says, before the body is read, that it has no deadline. Such bodies have a budget of their own: a client that stops in the
// middle of many would else leave no room for other requests.
func (g *Guest) GoesOn() { g.budget = &g.gate.goingOn }

// Hold counts bytes of the body that have come, so a slow sender holds nothing that it has not sent. It returns how many the guest
// holds, and ErrBusy where all together hold too many.
func (g *Guest) Hold(bytes int) (held int64, err error) {
	if g.budget.Add(int64(bytes)) > maxHeldBytes {
		err = ErrBusy
	}
	return g.held.Add(int64(bytes)), err
}

// Release says that some of what Hold has counted is not in hand any more.
func (g *Guest) Release(bytes int) { _, _ = g.Hold(-bytes) }

// ReleaseAll says that of all of it.
func (g *Guest) ReleaseAll() { g.budget.Add(-g.held.Swap(0)) }

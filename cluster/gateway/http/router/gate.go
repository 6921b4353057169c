package router

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

const maxClientIDBytes = 255

// The errors of a gate, for sets that have their own error format.
var (
	ErrOtherOrigin = fault.New(fault.PolicyViolation, "a page of another origin may change nothing here").
			WithHint("send the request from its server, or use curl")
	ErrBusy          = fault.New(fault.ThrottlingQuotaExceeded, "too many large requests are in progress").WithHint("try again in a moment")
	errResponsesFull = fault.New(fault.ThrottlingQuotaExceeded, "the node's memory for responses is full").
				WithHint("try again in a moment; `millstream doctor` shows who holds it")
)

// Gate admits requests: it checks their origin and authenticates them.
type Gate struct {
	// Who authenticates a request.
	Who func(http.ResponseWriter, *http.Request) (broker.Who, error)
	// Quotas count the bytes of records; nil counts nothing. Closing ends all throttling.
	Quotas  listener.Quotas
	Closing <-chan struct{}

	origins http.CrossOriginProtection
}

// Anonymous returns a gate that authenticates nobody. closeConn closes the connection after each
// response: at a listener that requires authentication it would only stay pending.
func Anonymous(closeConn bool) *Gate {
	return &Gate{Who: func(w http.ResponseWriter, _ *http.Request) (broker.Who, error) {
		if closeConn {
			w.Header().Set("Connection", "close")
		}
		return broker.Who{}, nil
	}}
}

// Caller is the caller of one request. It is safe for concurrent use.
type Caller struct {
	// Who is the caller. Its ClientID is the header X-Client-Id, or else User-Agent.
	Who broker.Who

	gate *Gate
}

// admit checks the origin of a request and authenticates it. The Caller is not nil even with an error.
func (g *Gate) admit(w http.ResponseWriter, r *http.Request) (caller *Caller, err error) {
	caller = &Caller{gate: g}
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

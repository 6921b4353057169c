package http

import (
	"context"
	nethttp "net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// theCluster is the resource in the ACLs for metrics, profiles and damage reports.
var theCluster = access.Resource{Kind: access.Cluster, Name: access.ClusterName}

// visitKey is the context key of the connection's listener.Session.
type visitKey struct{}

func sessionOf(ctx context.Context) *listener.Session {
	return ctx.Value(visitKey{}).(*listener.Session)
}

// porter authenticates a request, and checks the caller's permissions at the port.
type porter struct {
	port func() broker.Port
	asks bool // the listener requires authentication
}

// who authenticates a request.
func (p porter) who(w nethttp.ResponseWriter, r *nethttp.Request) (who broker.Who, err error) {
	who = broker.Who{ClientID: r.UserAgent(), Remote: r.RemoteAddr}
	if p.asks {
		if who.Principal, err = sessionOf(r.Context()).Login(r.Context(), r.Header.Values("Authorization")); err != nil {
			closeUnauthenticated(w, r)
		}
	}
	return who, err
}

// closeUnauthenticated closes the connection after the response to a request that is not authenticated: it would only stay pending.
//
// A browser asks for some files without its credentials first, also on a connection that has authenticated. Closing that one would fail
// the other requests that the browser has queued for it.
func closeUnauthenticated(w nethttp.ResponseWriter, r *nethttp.Request) {
	if session := sessionOf(r.Context()); !session.Admitted() || session.HasCredentials(r.Header.Values("Authorization")) {
		w.Header().Set("Connection", "close")
	}
}

// allowed returns an error unless who may do op on the cluster. While the node starts it has no ACLs, so only super users may.
func (p porter) allowed(who broker.Who, op access.Operation) error {
	switch port := p.port(); {
	case !p.asks:
		return nil
	case port != nil:
		return port.Authorize(who, op, theCluster)
	case who.Principal.Super:
		return nil
	}
	return starting()
}

func starting() error {
	return fault.New(fault.LoginUnavailable, "the node is starting").WithHint("try again in a moment; /readyz shows its progress")
}

// needs wraps a handler that needs op on the cluster.
func (p porter) needs(op access.Operation, next nethttp.HandlerFunc) nethttp.HandlerFunc {
	return func(w nethttp.ResponseWriter, r *nethttp.Request) {
		who, err := p.who(w, r)
		if err == nil {
			err = p.allowed(who, op)
		}
		if err != nil {
			refuse(w, err)
			return
		}
		next(w, r)
	}
}

// confides reports whether a health check may give its reasons, which name topics and paths. It rejects no request.
func (p porter) confides(w nethttp.ResponseWriter, r *nethttp.Request) bool {
	if !p.asks {
		return true
	}
	if !sessionOf(r.Context()).HasCredentials(r.Header.Values("Authorization")) {
		closeUnauthenticated(w, r)
		return false
	}
	who, err := p.who(w, r)
	if err != nil {
		return false
	}
	if port := p.port(); port != nil {
		return port.Operations(who, theCluster).Has(access.Describe)
	}
	return who.Principal.Super
}

// refuse sends an error as plain text, with the HTTP status of its code.
func refuse(w nethttp.ResponseWriter, err error) {
	status := fault.CodeOf(err).HTTP()
	if status == nethttp.StatusUnauthorized {
		router.Challenge(w)
	}
	nethttp.Error(w, err.Error(), status)
}

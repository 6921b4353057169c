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

// theCluster is what metrics, profiles and damage are about.
var theCluster = access.Resource{Kind: access.Cluster, Name: access.ClusterName}

// visitKey finds the connection's visit in the context of a request.
type visitKey struct{}

func visitOf(ctx context.Context) *listener.Session { return ctx.Value(visitKey{}).(*listener.Session) }

// porter finds out who asks, and what the port allows them.
type porter struct {
	port func() broker.Port
	asks bool // for a login
}

// who is who a request is from. A connection that has no login is good for this one answer: it would only wait in the lobby.
func (p porter) who(w nethttp.ResponseWriter, r *nethttp.Request) (who broker.Who, err error) {
	who = broker.Who{ClientID: r.UserAgent(), Remote: r.RemoteAddr}
	if p.asks {
		if who.Principal, err = visitOf(r.Context()).Login(r.Context(), r.Header.Values("Authorization")); err != nil {
			w.Header().Set("Connection", "close")
		}
	}
	return who, err
}

// allowed says why who may not do something to the cluster. While the member starts it knows no rules.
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
	return fault.New(fault.LoginUnavailable, "the member is starting").WithHint("try again in a moment, /readyz says how far it is")
}

// needs lets those through who may do something to the cluster.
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

// confides reports whether a check may say why it is as it is: reasons name topics and paths. Nobody is refused here.
func (p porter) confides(w nethttp.ResponseWriter, r *nethttp.Request) bool {
	if !p.asks {
		return true
	}
	if !visitOf(r.Context()).Shows(r.Header.Values("Authorization")) {
		w.Header().Set("Connection", "close")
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

// refuse answers with the HTTP status of a refusal's code.
func refuse(w nethttp.ResponseWriter, err error) {
	status := fault.CodeOf(err).HTTP()
	if status == nethttp.StatusUnauthorized {
		router.AskForLogin(w)
	}
	nethttp.Error(w, err.Error(), status)
}

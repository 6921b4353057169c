package cluster

import (
	"cmp"
	nethttp "net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/feed"
	"github.com/millstream-io/millstream/cluster/gateway/http"
	"github.com/millstream-io/millstream/cluster/gateway/http/console"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/gateway/rest"
	"github.com/millstream-io/millstream/cluster/registry"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/worker"
)

// restRoutes are what the HTTP door serves beside its own.
func (m *Member) restRoutes(mux *nethttp.ServeMux, who http.Who, port func() broker.Port) {
	gate := &router.Gate{Who: who, Quotas: m.protection.quotas, Closing: m.closed}
	o := rest.Options{Gate: gate, Note: m.protection.note}
	healthy := func() bool { return !m.closing() && len(m.unhealthy()) == 0 }
	if len(m.config.Schemas) > 0 {
		o.Behind = func() (broker.Access, *registry.Registry) {
			if guarded := port(); guarded != nil {
				return guarded, m.registry
			}
			return nil, nil
		}
	}
	if m.config.SQL != nil {
		o.SQL = &rest.SQL{
			Closing: m.closed, Healthy: healthy,
			Behind: func() (rest.Engine, string) {
				if !m.ready.Load() {
					return nil, ""
				}
				return m.SQL(), m.id.cluster
			},
		}
	}
	page := console.Console{Who: who}
	page.Mount(mux)
	if m.config.Connect == nil {
		mux.Handle("GET /{$}", page.Front(nethttp.HandlerFunc(toClusterRoute)))
	} else {
		o.Connect = &rest.Connect{
			Healthy: healthy, Authenticator: m.config.requiresAuthentication(), Front: page.Front,
			Behind: func() (worker.API, string) {
				if !m.ready.Load() {
					return nil, ""
				}
				return m.Connect(), m.id.cluster
			},
		}
	}
	rest.Mount(mux, o)
	x := router.New(mux, router.Options{Gate: gate, Port: port, Pace: router.Pace{Closing: m.closed}})
	feed.Mount(x, m.sampler)
	x.MountDocument()
	m.proxyRoutes(x, port)
	m.apiRoutes(x)
	m.centralRoutes(x)
	m.insightRoutes(x)
}

// toClusterRoute sends a program that asks for the root to what tells of the cluster.
func toClusterRoute(w nethttp.ResponseWriter, _ *nethttp.Request) {
	w.Header().Set("Location", "api/v1/cluster") // relative, since a proxy may put the door below a path
	w.WriteHeader(nethttp.StatusTemporaryRedirect)
}

// httpConnections has one for each stream and query on top of the usual ones, so that those leave room for probes and the registry.
func (m *Member) httpConnections() int {
	if m.config.SQL == nil {
		return http.DefaultMaxConnections + router.DefaultStreams
	}
	return http.DefaultMaxConnections + router.DefaultStreams + cmp.Or(m.config.SQL.Limits.Sessions, transient.DefaultSessions)
}

package cluster

import (
	"cmp"
	nethttp "net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http"
	"github.com/millstream-io/millstream/cluster/gateway/http/api"
	"github.com/millstream-io/millstream/cluster/gateway/http/console"
	"github.com/millstream-io/millstream/cluster/gateway/http/restproxy"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/gateway/rest"
	"github.com/millstream-io/millstream/cluster/registry"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// restRoutes are what the HTTP door serves beside its own.
func (m *Member) restRoutes(mux *nethttp.ServeMux, who http.Who, port func() broker.Port) {
	gate := &router.Gate{Who: who, Quotas: m.protection.quotas, Closing: m.closed}
	o := rest.Options{Gate: gate, Note: m.note}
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
			Healthy: healthy, Authenticator: m.config.asksLogins(), Front: page.Front,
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
	x.MountDocument()
	restproxy.Mount(x, restproxy.Options{
		Client: func(who broker.Who, opts ...client.Option) *client.Client {
			return client.New(m.transportAs(who, port()), opts...)
		},
		Registry:  func(who broker.Who) registered.Registry { return m.schemasAs(who, port()) },
		Languages: m.config.Schemas, Instances: &m.instances, Address: m.config.AdvertisedHTTP,
	})
	api.Mount(x, api.Options{
		Registry: func() *registry.Registry { return m.registry }, Filter: m.config.Filter, Now: m.config.Now, Source: m.lookout,
		Logs: requestAll(m.inquiry, logsReport), Traces: requestAll(m.inquiry, traceReport), Metrics: clusterMetrics(m.inquiry, m.metrics),
		AuditTopic: audit.Topic,
	})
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

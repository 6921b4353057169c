package cluster

import (
	"cmp"
	nethttp "net/http"

	"github.com/millstream-io/millstream/cluster/backup/service"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http"
	"github.com/millstream-io/millstream/cluster/gateway/http/actorapi"
	"github.com/millstream-io/millstream/cluster/gateway/http/api"
	"github.com/millstream-io/millstream/cluster/gateway/http/backups"
	"github.com/millstream-io/millstream/cluster/gateway/http/connect"
	"github.com/millstream-io/millstream/cluster/gateway/http/console"
	"github.com/millstream-io/millstream/cluster/gateway/http/ksql"
	registryapi "github.com/millstream-io/millstream/cluster/gateway/http/registry"
	"github.com/millstream-io/millstream/cluster/gateway/http/restproxy"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// mountRoutes adds all routes beside the HTTP gateway's own. port returns nil while the node starts. The router runs no route until
// then, so the functions below read the node's fields only after the start has set them.
func (m *Member) mountRoutes(mux *nethttp.ServeMux, who http.Who, port func() broker.Port) {
	x := router.New(mux, router.Options{
		Gate: &router.Gate{Who: who, Quotas: m.protection.quotas, Closing: m.closed}, Port: port, Pace: router.Pace{Closing: m.closed},
	})
	x.MountDocument()
	healthy := func() bool { return !m.closing() && len(m.unhealthy()) == 0 }
	clusterID := func() string { return m.id.cluster }
	schemas := func() *registry.Registry { return m.registry }
	if len(m.config.Schemas) > 0 {
		registryapi.Mount(x, registryapi.Options{Registry: schemas, Audit: m.protection.note})
	}
	if m.config.SQL != nil {
		engine := func() ksql.Engine { return m.SQL() }
		ksql.Mount(x, ksql.Options{Engine: engine, ClusterID: clusterID, Healthy: healthy, Queries: m.memory.Queries})
		ksql.MountEditor(x, func() ksql.Catalog { return m.SQL() }, m.memory.Queries)
	}
	page := console.Console{Who: who}
	page.Mount(mux)
	if m.config.Connect == nil {
		mux.Handle("GET /{$}", page.Front(nethttp.HandlerFunc(toClusterRoute)))
	} else {
		connect.Mount(x, connect.Options{
			Worker: func() worker.API { return m.Connect() }, ClusterID: clusterID, Healthy: healthy,
			Authenticates: m.config.requiresAuthentication(), Root: page.Front,
		})
	}
	restproxy.Mount(x, restproxy.Options{
		Transport: m.transportAs,
		Registry:  func(who broker.Who) registered.Registry { return m.schemasAs(who, port()) },
		Languages: m.config.Schemas, Instances: &m.instances, Address: m.config.AdvertisedHTTP,
	})
	actorapi.Mount(x, func() *calls.Service { return m.calls })
	backups.Mount(x, backups.Options{Service: func() *service.Service { return m.backups }, Audit: m.protection.note})
	api.Mount(x, api.Options{
		Admin:    m.adminRoutes(),
		Registry: schemas, Filter: m.config.Filter, Decoder: m.config.Decode, Now: m.config.Now, Source: m.sampler,
		Logs: requestAll(m.fanout, logsReport), Traces: requestAll(m.fanout, traceReport), Metrics: clusterMetrics(m.fanout, m.metrics),
		AuditTopic: audit.Topic, RemoveApp: m.removeApp,
	})
}

// toClusterRoute redirects a client that is not a browser from the root to the description of the cluster.
func toClusterRoute(w nethttp.ResponseWriter, _ *nethttp.Request) {
	w.Header().Set("Location", "api/v1/cluster") // relative, since a proxy may put the listener below a path
	w.WriteHeader(nethttp.StatusTemporaryRedirect)
}

// httpConnections is the HTTP listener's connection limit. Streams, calls of actors and SQL queries add to the default, so that they
// leave room for probes and the registry.
func httpConnections(c Config) int {
	limit := http.DefaultMaxConnections + router.DefaultStreams + min(calls.MaxRequests, openFiles()/8)
	if c.SQL == nil {
		return limit
	}
	return limit + cmp.Or(c.SQL.Limits.Sessions, transient.DefaultSessions)
}

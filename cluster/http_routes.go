package cluster

import (
	"context"
	nethttp "net/http"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/backup/service"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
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
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/internal/status"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// mountRoutes adds all routes beside the HTTP gateway's own. port returns nil while the node starts. The router runs no route until
// then, so the functions below read the node's fields only after the start has set them.
func (m *Member) mountRoutes(mux *nethttp.ServeMux, who http.Who, port func() broker.Port) {
	x := router.New(mux, router.Options{
		Gate: &router.Gate{Who: who, Quotas: m.protection.Quotas(), Closing: m.closed}, Port: port, Pace: router.Pace{Closing: m.closed},
	})
	x.MountDocument()
	healthy := func() bool { return !m.closing() && len(m.status.Unhealthy()) == 0 }
	clusterID := func() string { return m.id.cluster }
	if len(m.config.Schemas) > 0 {
		registryapi.Mount(x, registryapi.Options{Registry: m.schemas.Served, Audit: m.protection.Note})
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
		Transport: func(who broker.Who, guarded broker.Port) client.Transport { return m.local.TransportAs(who, guarded) },
		Registry:  func(who broker.Who) registered.Registry { return m.schemas.ClientAs(who, port()) },
		Languages: m.config.Schemas, Instances: &m.instances, Address: m.config.AdvertisedHTTP,
	})
	actorapi.Mount(x, func() *calls.Service { return m.calls })
	backups.Mount(x, backups.Options{Service: func() *service.Service { return m.backups }, Audit: m.protection.Note})
	api.Mount(x, api.Options{
		Admin: api.Admin{
			Nodes: func(ctx context.Context, nodes []record.MemberID) []fanout.Response {
				return m.fanout.Ask(ctx, nodes, status.NodeReport, nil)
			},
			Volume:  func() (path string, total, usable int64) { return m.storage.Volume() },
			Hanging: func(ctx context.Context) ([]client.OpenTransaction, error) { return m.client.HangingTransactions(ctx) },
		},
		Registry: m.schemas.Served, Filter: m.config.Filter, Decoder: m.config.Decode, Now: m.config.Now, Source: m.sampler,
		Logs: status.RequestAll(m.fanout, status.LogsReport), Traces: status.RequestAll(m.fanout, status.TraceReport),
		Metrics:    status.ClusterMetrics(m.fanout, m.metrics),
		AuditTopic: audit.Topic, Audit: m.protection.Note, Lake: func() *lake.Lake { return m.lake },
		RemoveApp: func(ctx context.Context, who broker.Who, name string, deleteState bool) (app.Reset, error) {
			return m.workerApps.Remove(ctx, who, name, deleteState)
		},
	})
}

// toClusterRoute redirects a client that is not a browser from the root to the description of the cluster.
func toClusterRoute(w nethttp.ResponseWriter, _ *nethttp.Request) {
	w.Header().Set("Location", "api/v1/cluster") // relative, since a proxy may put the listener below a path
	w.WriteHeader(nethttp.StatusTemporaryRedirect)
}

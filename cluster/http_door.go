package cluster

import (
	"cmp"
	"context"
	nethttp "net/http"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http"
	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/statements/transient"
)

// HTTPAddr is the address that metrics, health, profiles and the schema registry are served on, "host:port", or empty where the
// door is closed.
func (m *Member) HTTPAddr() string { return m.listeners.HTTP.Advertised() }

// HTTPDoorOf is where the member answers over HTTP that has the data directory dir, "host:port" as it sees
// it. It is empty where no member has the directory, or the member has no such door or is of an older
// build.
func HTTPDoorOf(dir string) string { return datadir.HTTPAddress(dir) }

// MetricsHandler writes the member's metrics as Prometheus reads them: for a program with an HTTP server of
// its own. It may be served until Close, and later tells what was.
func (m *Member) MetricsHandler() nethttp.Handler { return m.metrics.Handler() }

// openHTTP opens the listener and serves it from the start on: a member that is slow to start says so, and
// can be looked into.
func (m *Member) openHTTP(context.Context) error {
	m.status.Reached("opening the log")
	if err := m.listeners.OpenHTTP(); m.listeners.HTTP == nil {
		return err
	}
	guarded := sync.OnceValue(func() broker.Port { return m.protection.Guard(m.port) })
	portWhenReady := func() broker.Port {
		if !m.status.Ready() {
			return nil
		}
		return guarded()
	}
	sqlSessions := 0
	if m.config.SQL != nil {
		sqlSessions = cmp.Or(m.config.SQL.Limits.Sessions, transient.DefaultSessions)
	}
	_ = datadir.NoteHTTPAddress(m.lock, m.listeners.HTTP.Listens()) // on a full disk HTTPDoorOf knows nothing, and that is all
	m.listeners.StartHTTP(portWhenReady, sqlSessions, http.Options{
		Health: m.status.Unhealthy, Ready: m.status.Unready, Notes: m.status.AllNotes, Hosts: m.config.HTTPHosts,
		Routes: func(mux *nethttp.ServeMux, who http.Who) { m.mountRoutes(mux, who, portWhenReady) },
	})
	return nil
}

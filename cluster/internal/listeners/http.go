package listeners

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http"
	httprouter "github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/probe"
)

// OpenHTTP opens the HTTP listener without serving it.
func (s *Set) OpenHTTP() (err error) {
	s.HTTP, err = open(s.c.Protection.Listener("http").Door, "")
	return err
}

// StartHTTP serves the HTTP listener, which must be open. port returns nil while the node starts. sqlSessions is the limit of SQL's
// sessions, or 0 without SQL. o has the routes and the node's health; its limits and security are set here.
func (s *Set) StartHTTP(port func() broker.Port, sqlSessions int, o http.Options) {
	l := s.HTTP
	o.Logger, o.Metrics, o.Observer = s.c.Logger, s.c.Metrics.Handler(), s.c.Metrics.HTTP()
	o.Requests, o.Responses, o.DrainTimeout = s.c.Memory.Requests, s.c.Memory.Responses, DrainTimeout
	// Streams, calls of actors and SQL queries add to the default, so that they leave room for probes and the registry.
	o.MaxConnections = http.DefaultMaxConnections + httprouter.DefaultStreams + min(calls.MaxRequests, openFiles()/8) + sqlSessions
	o.Security = s.c.Probes.AddListener(probe.HTTP, "", l.socket, s.c.Protection.ForListener("http"))
	s.serve(l, "http", func(ctx context.Context) error { return http.Serve(ctx, l.socket, port, o) })
}

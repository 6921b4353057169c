package listeners

import (
	"context"

	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/statements"
)

// ServePostgres opens and serves the PostgreSQL listener, if it is configured.
func (s *Set) ServePostgres(engine *statements.Engine) error {
	l, err := open(s.c.Protection.Listener("postgres").Door, "")
	if l == nil {
		return err
	}
	s.Postgres = l
	budget := s.c.Memory
	o := postgres.Options{
		Logger: s.c.Logger, Observer: s.c.Metrics.Postgres(), Requests: budget.Requests, Responses: budget.Responses, Queries: budget.Queries,
		// The log needs files too.
		MaxConnections: budget.Plan.Connections(postgres.MemoryPerConnection, min(postgres.DefaultMaxConnections, openFiles()/4*3)),
	}
	o.Security = s.c.Probes.AddListener(probe.Postgres, "", l.socket, s.c.Protection.ForListener("postgres"))
	s.serve(l, "postgres", func(ctx context.Context) error {
		postgres.Serve(ctx, l.socket, engine, o)
		return nil
	})
	return nil
}

package cluster

import (
	"context"

	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/internal/probe"
)

// PostgresAddr is the "host:port" of the PostgreSQL listener, or empty if there is none.
func (m *Member) PostgresAddr() string { return m.postgres.address() }

// openPostgres serves PostgreSQL's protocol, if configured. It needs the SQL engine.
func (m *Member) openPostgres() error {
	l, err := m.config.door("postgres").Open()
	if l == nil {
		return err
	}
	m.postgres = newDoor(l)
	o := postgres.Options{
		Logger: m.config.Logger, Security: m.protection.forListener("postgres"), Observer: m.metrics.Postgres(),
		Requests: m.memory.Requests, Responses: m.memory.Responses, Queries: m.memory.Queries,
		// The log needs files too.
		MaxConnections: m.memory.Plan.Connections(postgres.MemoryPerConnection, min(postgres.DefaultMaxConnections, openFiles()/4*3)),
	}
	o.Security = m.probes.AddListener(probe.Postgres, "", l, o.Security)
	m.serve(m.postgres, "postgres", func(ctx context.Context) error {
		postgres.Serve(ctx, l, m.sql, o)
		return nil
	})
	return nil
}

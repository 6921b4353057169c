package listeners

import (
	"context"
	"path/filepath"

	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/cluster/statements"
)

// ServePostgres opens and serves the PostgreSQL listener, if it is configured. diskFree is as tempfile.Disk.Free, for dataDir.
func (s *Set) ServePostgres(engine *statements.Engine, dataDir string, diskFree func() int64) error {
	disk := tempfile.Disk{Dir: filepath.Join(dataDir, "loads"), Free: diskFree}
	if err := disk.Clear(); err != nil {
		s.c.Logger.Warn("temporary files of loads cannot be removed", "err", err)
	}
	l, err := open(s.c.Protection.Listener("postgres").Door, "")
	if l == nil {
		return err
	}
	s.Postgres = l
	budget := s.c.Memory
	o := postgres.Options{
		Logger: s.c.Logger, Observer: s.c.Metrics.Postgres(), Requests: budget.Requests, Responses: budget.Responses, Queries: budget.Queries,
		CopyDisk: disk,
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

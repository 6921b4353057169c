package cluster

import (
	"context"

	hostlocal "github.com/millstream-io/millstream/cluster/app/host/local"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Connect manages connectors inside the process; it is nil without Config.Connect. A Who without a Principal is the embedding
// program, and needs no permission.
func (m *Member) Connect() *worker.Worker { return m.connect }

// openConnect needs the node's schema registry. A node without connectors still serves the tables that they write.
func (m *Member) openConnect(context.Context) (err error) {
	store := m.config.ObjectStore
	m.lake, err = lake.Open(lake.Config{
		Self: m.id.member, DataDir: m.dir, URL: store.URL, Opener: objectstore.Opener{Drivers: store.Drivers, Observer: m.metrics.ObjectStore()},
		Encrypted: store.KeyFile != "", Table: m.table.Load, Define: m.metadata.Define, CatchUp: m.metadata.AwaitCurrent, Now: m.config.Now,
		CopiedMs: m.repairs.CopiedMs, AwaitUnused: worker.TableGuard(m.table.Load, m.metadata.NextTable), Logger: m.config.Logger,
	})
	if err != nil || m.config.Connect == nil {
		return err
	}
	result := func(topic string) *statements.Output {
		if m.sql == nil {
			return nil
		}
		return statements.OutputOf(m.sql, topic)
	}
	hosting := &hostlocal.Port{Broker: m.broker, Cluster: m.cluster, Shared: m.config.linked()}
	m.connect, err = worker.Start(*m.config.Connect, worker.Ports{
		Self: m.id.member, Shared: hosting.Shared, DataDir: m.dir, System: m.system, Port: m.cluster, Guarded: m.protection.Guard(m.port),
		Registry: m.schemas.OfOwner, Offer: hosting.Offer, NextTable: m.metadata.NextTable, Define: m.metadata.Define,
		Shortage: m.memory.Shortage, Schemas: m.schemas.Served, CatchUp: m.metadata.AwaitCurrent,
		OwnerOf: protection.OwnerOf, Allows: m.protection.Allows, LetIn: m.protection.CheckPrincipal, Note: m.protection.Note,
		Logger: m.config.Logger, Now: m.config.Now, CrashLoop: m.crashLoop, Result: result, SQL: m.SQL, Memory: m.memory.Connectors,
		Upgraded: m.file.Upgraded(), DiskFree: m.storage.Log.Free,
		Lake: m.lake, States: m.storage.States, CleanupDelay: m.config.StateCleanupDelay,
	})
	return err
}

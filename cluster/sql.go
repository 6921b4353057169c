package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/internal/storage"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

// Schemas is an in-process client of the schema registry. It needs no listener and no authentication. Without Config.Schemas its
// requests fail with schema.NotPermitted.
func (m *Member) Schemas() *schemas.Client { return m.schemas.Client() }

// SQL executes statements inside the process; it is nil without Config.SQL. A request whose Who has no Principal comes from the
// embedding program, and needs no permission.
func (m *Member) SQL() *statements.Engine { return m.sql }

// openSQL needs the node's schema registry.
func (m *Member) openSQL(ctx context.Context) error {
	if m.config.SQL == nil {
		return nil
	}
	m.status.Reached("starting the queries of SQL")
	ports := statements.Ports{
		Port: m.port, Guarded: m.protection.Guard(m.port), Client: m.local.OwnClient(), Querier: m, Registry: m.Schemas(),
		System: m.system, States: m.storage.States, Definitions: m.metadata.Definitions, Define: m.metadata.Define,
		OwnerOf: protection.OwnerOf, Allows: m.protection.Allows, LetIn: m.protection.CheckPrincipal, Note: m.protection.Note,
		CatchUp:       m.metadata.AwaitCurrent,
		KnowRevisions: func() error { return meta.KnowRevisions(m.table.Load()) },
		KnowPlans:     func() error { return meta.KnowPlans(m.table.Load()) },

		KnowDatabaseTypes: func() error { return meta.KnowDatabaseTypes(m.table.Load()) },

		Run: m.Run, Backlog: m.appStatus.Backlog, CrashLoop: m.crashLoop, Report: m.relay.PromptApp(m.broker), AppPauses: m.apps.Pauses,
		AppsWithRows: func() ([]string, error) { return storage.AppsWithRows(m.storage.States) }, Fence: m.cluster.Fence,
		Memory: m.memory.Queries, TaskRoom: m.taskRoom, Turns: &m.memory.Connections.Turns, Table: m.table.Load, Node: m.ID(),
		DefaultPartitions: m.config.DefaultPartitions, OnlyKnownTopics: m.config.OnlyKnownTopics, Logger: m.config.Logger, Now: m.config.Now,
	}
	// SQL starts before the connectors do, so it looks for them at each use.
	ports.Connect = func() statements.Connect {
		if m.connect == nil {
			return nil
		}
		return m.connect
	}
	ports.Captured = func(ctx context.Context, maxAge time.Duration) (tables []statements.CapturedTable, complete bool) {
		if w := m.status.Connect(); w != nil {
			return worker.CapturedTables(ctx, w, maxAge)
		}
		return nil, m.config.Connect == nil
	}
	if m.config.Connect != nil {
		ports.Capture = worker.CaptureState(m.status.Connect)
	}
	m.sql = statements.New(*m.config.SQL, ports)
	if err := m.sql.Start(ctx); err != nil {
		return fmt.Errorf("the file of SQL statements: %w", err)
	}
	return nil
}

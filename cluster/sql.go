package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// SQL executes statements inside the process; it is nil without Config.SQL. A request whose Who has no Principal comes from the
// embedding program, and needs no permission.
func (m *Member) SQL() *statements.Engine { return m.sql }

// openSQL needs the node's schema registry.
func (m *Member) openSQL(ctx context.Context) error {
	if m.config.SQL == nil {
		return nil
	}
	m.reached("starting the queries of SQL")
	m.sql = statements.New(*m.config.SQL, statements.Ports{
		Port: m.port(), Guarded: m.protection.guard(m.port()), Client: m.ownClient(), Querier: m, Registry: m.Schemas(),
		System: m.system, States: m.states, Definitions: m.definitions, Define: m.define,
		OwnerOf: definitionOwner, Allows: m.protection.allows, LetIn: m.protection.checkPrincipal, Note: m.protection.note,
		CatchUp:       func(ctx context.Context) error { return m.patiently(ctx, func() error { return m.awaitTable(ctx) }) },
		KnowRevisions: func() error { return meta.KnowRevisions(m.table.Load()) },
		KnowPlans:     func() error { return meta.KnowPlans(m.table.Load()) },

		KnowDatabaseTypes: func() error { return meta.KnowDatabaseTypes(m.table.Load()) },

		Run: m.Run, Backlog: m.backlog, CrashLoop: m.crashLoop, Report: m.relay.PromptApp(m.broker), AppPauses: m.apps.Pauses,
		AppsWithRows: func() ([]string, error) { return appsWithRows(m.states) }, Fence: m.cluster.Fence,
		Captured: m.capturedTables, Connect: m.sqlConnect, Memory: m.memory.Queries, TaskRoom: taskRoom(m), Capture: captureState(m),
		DefaultPartitions: m.config.DefaultPartitions, OnlyKnownTopics: m.config.OnlyKnownTopics, Logger: m.config.Logger, Now: m.config.Now,
		Turns: &m.memory.Connections.Turns,
	})
	if err := m.sql.Start(ctx); err != nil {
		return fmt.Errorf("the file of SQL statements: %w", err)
	}
	return nil
}

// sqlConnect returns nil on a node without connectors.
func (m *Member) sqlConnect() statements.Connect {
	if m.connect == nil {
		return nil
	}
	return m.connect
}

// backlog reports no backlog for a paused application.
func (m *Member) backlog(ctx context.Context, g *plan.Graph) (waiting bool, offsets string, err error) {
	waiting, offsets, err = m.apps.Backlog(ctx, localWho, g)
	return waiting && !m.table.Load().App(g.App).Paused, offsets, err
}

// sqlWriters lists the queries that write a topic.
func (m *Member) sqlWriters(topic string) []*plan.Graph {
	if m.sql == nil {
		return nil
	}
	return m.sql.Writers(topic)
}

// sqlResult describes a topic that SQL writes; nil for any other.
func (m *Member) sqlResult(topic string) *statements.Output {
	if m.sql == nil {
		return nil
	}
	return statements.OutputOf(m.sql, topic)
}

// stopSQL ends push queries, which would keep the listeners from draining. Call the returned function to wait, once the
// applications are closed.
func (m *Member) stopSQL() (wait func()) {
	if m.sql == nil {
		return func() {}
	}
	return m.sql.Stop()
}

// appsWithRows names the applications that have state stores on this node. It blocks on the disk.
func appsWithRows(all state.States) ([]string, error) {
	states, err := all.List()
	var apps []string
	for _, s := range states {
		if id, err := task.ParseID(s.Task); err == nil {
			apps = append(apps, id.App)
		}
	}
	slices.Sort(apps)
	return slices.Compact(apps), err
}

package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// SQL carries out statements inside the process; it is nil without Config.SQL. A request whose Who has no Principal is the program's
// own, and needs no right.
func (m *Member) SQL() *statements.Engine { return m.sql }

// openSQL needs the member's registry.
func (m *Member) openSQL(ctx context.Context) error {
	if m.config.SQL == nil {
		return nil
	}
	m.reached("starting the queries of SQL")
	m.sql = statements.New(*m.config.SQL, statements.Ports{
		System: m.system, Port: m.port(), Guarded: m.guarded(m.port()), Client: m.ownClient(), Querier: m, Registry: m.Schemas(),
		Definitions: m.definitions, Define: m.define, OwnerOf: m.ownerOf, Allows: m.allows, LetIn: m.loginHolds, Note: m.note,
		CatchUp:       func(ctx context.Context) error { return m.patiently(ctx, func() error { return m.awaitTable(ctx) }) },
		KnowRevisions: func() error { return meta.KnowRevisions(m.table.Load()) },
		Run:           m.Run, Backlog: m.backlog, CrashLoop: m.crashLoop, AppsWithRows: m.appsWithRows,
		DefaultPartitions: m.config.DefaultPartitions, OnlyKnownTopics: m.config.OnlyKnownTopics, Logger: m.config.Logger, Now: m.config.Now,
	})
	if err := m.sql.Start(ctx); err != nil {
		return fmt.Errorf("the file of SQL statements: %w", err)
	}
	return nil
}

// backlog counts nothing as waiting for an application that is paused.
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

// stopSQL ends push queries, which would keep the doors from draining. What it returns waits, once the applications are closed.
func (m *Member) stopSQL() (wait func()) {
	if m.sql == nil {
		return func() {}
	}
	return m.sql.Stop()
}

// loginHolds says whether a login still holds.
func (m *Member) loginHolds(p *caller.Principal) error {
	if m.protection.logins == nil {
		return nil
	}
	return m.protection.logins.Check(p)
}

// appsWithRows names the applications that have rows on this member. It blocks on the disk.
func (m *Member) appsWithRows() ([]string, error) {
	states, err := m.states.List()
	var apps []string
	for _, s := range states {
		if id, err := task.ParseID(s.Task); err == nil {
			apps = append(apps, id.App)
		}
	}
	slices.Sort(apps)
	return slices.Compact(apps), err
}

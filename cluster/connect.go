package cluster

import (
	"context"
	"fmt"
	"time"

	hostlocal "github.com/millstream-io/millstream/cluster/app/host/local"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// Connect manages connectors inside the process; it is nil without Config.Connect. A Who without a Principal is the embedding
// program, and needs no permission.
func (m *Member) Connect() *worker.Worker { return m.connect }

// openConnect needs the node's schema registry.
func (m *Member) openConnect() (err error) {
	if m.config.Connect == nil {
		return nil
	}
	hosting := &hostlocal.Port{Broker: m.broker, Cluster: m.cluster, Shared: m.config.linked()}
	m.connect, err = worker.Start(*m.config.Connect, worker.Ports{
		Self: m.id.member, Shared: hosting.Shared, DataDir: m.dir, System: m.system, Port: m.cluster, Guarded: m.protection.guard(m.port()),
		Registry: m.registryOf, Offer: hosting.Offer, NextTable: m.news.next, Define: m.define, Shortage: m.memory.Shortage,
		CatchUp: func(ctx context.Context) error { return m.patiently(ctx, func() error { return m.awaitTable(ctx) }) },
		OwnerOf: definitionOwner, Allows: m.protection.allows, LetIn: m.protection.checkPrincipal, Note: m.protection.note,
		Logger: m.config.Logger, Now: m.config.Now, CrashLoop: m.crashLoop, Result: m.sqlResult, SQL: m.SQL, Memory: m.memory.Connectors,
		Upgraded: m.file.Upgraded(), DiskFree: m.store.Free,
	})
	return err
}

// capturedTables implements statements.Ports.Captured. SQL starts before the connectors do.
func (m *Member) capturedTables(ctx context.Context, maxAge time.Duration) ([]statements.CapturedTable, bool) {
	if m.config.Connect == nil || !m.ready.Load() {
		return nil, m.config.Connect == nil
	}
	return worker.CapturedTables(ctx, m.connect, maxAge)
}

// captureState implements statements.Ports.Capture.
func captureState(m *Member) capturestate.Port {
	if m.config.Connect == nil {
		return nil
	}
	return worker.CaptureState(func() *worker.Worker {
		if !m.ready.Load() {
			return nil
		}
		return m.connect
	})
}

// registryOf is the schema registry with the permissions of a definition's owner.
func (m *Member) registryOf(o definition.Owner) registered.Registry {
	if m.protection.authenticator == nil || o == (definition.Owner{}) {
		return m.Schemas()
	}
	who := localWho
	who.Principal = m.protection.principalOf(o)
	return m.schemasAs(who, m.protection.guard(m.port()))
}

// stopConnect stops the connector tasks while the listeners drain. The returned function waits for them.
func (m *Member) stopConnect() (wait func()) {
	if m.connect == nil {
		return func() {}
	}
	return m.connect.Close()
}

// failingWarnAfter is how long a task may keep failing before the health check reports it.
const failingWarnAfter = 30 * time.Second

// connectNotes omits the errors themselves: a health check needs no authentication.
func connectNotes(w *worker.Worker, now time.Time) (notes []string) {
	for _, t := range connectorTasks(w) {
		var trouble string
		switch {
		case t.State == report.Failed:
			trouble = "has failed"
		case t.State == report.Paused && t.Reason != "":
			trouble = "is held back"
		case !t.FailingSince.IsZero() && now.Sub(t.FailingSince) >= failingWarnAfter:
			trouble = "has made no progress since " + t.FailingSince.UTC().Format(time.RFC3339)
		default:
			continue
		}
		if len(notes) == maxUnready {
			return append(notes, "there are more connectors that make no progress")
		}
		notes = append(notes, fmt.Sprintf("task %d of connector %s %s: see its status", t.ID, t.Connector, trouble))
	}
	return notes
}

// connectorTasks lists the connector tasks on this node.
func connectorTasks(w *worker.Worker) (all []observe.ConnectorTask) {
	if w == nil {
		return nil
	}
	for _, c := range w.Here() {
		for _, t := range c.Tasks {
			all = append(all, observe.ConnectorTask{Connector: c.Name, TaskState: t})
		}
	}
	return all
}

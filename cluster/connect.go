package cluster

import (
	"context"
	"fmt"
	"time"

	hostlocal "github.com/millstream-io/millstream/cluster/app/host/local"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// Connect manages connectors inside the process; it is nil without Config.Connect. A Who without a Principal is the program's own, and
// needs no right.
func (m *Member) Connect() *worker.Worker { return m.connect }

// openConnect needs the member's registry.
func (m *Member) openConnect() (err error) {
	if m.config.Connect == nil {
		return nil
	}
	hosting := &hostlocal.Port{Broker: m.broker, Cluster: m.cluster, Shared: m.config.linked()}
	m.connect, err = worker.Start(*m.config.Connect, worker.Ports{
		Self: m.id.member, Shared: hosting.Shared, DataDir: m.dir, System: m.system, Port: m.cluster, Guarded: m.guarded(m.port()),
		Registry: m.registryOf, Offer: hosting.Offer, NextTable: m.news.next, Define: m.define,
		CatchUp: func(ctx context.Context) error { return m.patiently(ctx, func() error { return m.awaitTable(ctx) }) },
		OwnerOf: m.ownerOf, Allows: m.allows, LetIn: m.loginHolds, Note: m.note, Logger: m.config.Logger, Now: m.config.Now,
		CrashLoop: m.crashLoop, Result: m.sqlResult,
	})
	return err
}

// registryOf is the registry as the owner of a definition may use it.
func (m *Member) registryOf(o definition.Owner) registered.Registry {
	if m.protection.logins == nil || o == (definition.Owner{}) {
		return m.Schemas()
	}
	who := localWho
	who.Principal = m.principalOf(o)
	return m.schemasAs(who, m.guarded(m.port()))
}

// stopConnect has the tasks end while the doors drain. What it returns waits until they have.
func (m *Member) stopConnect() (wait func()) {
	if m.connect == nil {
		return func() {}
	}
	return m.connect.Close()
}

// troubleTime is how long a task may meet errors before the health tells of it.
const troubleTime = 30 * time.Second

// connectNotes leave out why: whoever asks for the health need not have logged in.
func (m *Member) connectNotes() (notes []string) {
	for _, t := range m.connectorTasks() {
		var trouble string
		switch {
		case t.State == report.Failed:
			trouble = "has failed"
		case t.State == report.Paused && t.Reason != "":
			trouble = "is held back"
		case !t.FailingSince.IsZero() && m.config.Now().Sub(t.FailingSince) >= troubleTime:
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

// connectorTasks are those on this member. The start must be over.
func (m *Member) connectorTasks() (all []observe.ConnectorTask) {
	if m.connect == nil {
		return nil
	}
	for _, c := range m.connect.Here() {
		for _, t := range c.Tasks {
			all = append(all, observe.ConnectorTask{Connector: c.Name, TaskState: t})
		}
	}
	return all
}

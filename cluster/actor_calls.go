package cluster

import (
	"context"

	hostlocal "github.com/millstream-io/millstream/cluster/app/host/local"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/topology/actor/call"
)

var _ call.Caller = (*Member)(nil)

// CallActor delivers a message to a virtual actor and returns its reply; actor.Call is the typed form. See call.Caller.
func (m *Member) CallActor(ctx context.Context, r call.Request) ([]byte, error) {
	return m.client.CallActor(ctx, r)
}

// SendToActor puts a message into a virtual actor's mailbox; actor.Send is the typed form. See call.Caller.
func (m *Member) SendToActor(ctx context.Context, r call.Request) error {
	return m.client.SendToActor(ctx, r)
}

// ActorState reads a virtual actor's committed state; actor.State is the typed form. See call.Caller.
func (m *Member) ActorState(ctx context.Context, a call.Address) (call.Snapshot, error) {
	return m.client.ActorState(ctx, a)
}

// ActorTypes lists the actor types of an application, or of all for "". See call.Caller.
func (m *Member) ActorTypes(ctx context.Context, app string) ([]call.Type, error) {
	return m.client.ActorTypes(ctx, app)
}

// ListActors reads one page of the actors of a type. See call.Caller.
func (m *Member) ListActors(ctx context.Context, s call.Scan) (call.Page, error) {
	return m.client.ListActors(ctx, s)
}

// Actors implements client.ActorTransport.
func (l local) Actors() call.Caller { return l.m.calls.As(l.who(), l.port()) }

func (m *Member) openCalls() {
	decoder := func(ctx context.Context, who broker.Who, acls calls.Authorizer) func([]byte) ([]byte, error) {
		port, ok := acls.(broker.Port) // the client's own, which for a local client checks no ACLs
		if !ok {
			port = m.protection.guard(m.port())
		}
		return schemajson.ForDisplay(ctx, m.schemasAs(who, port), m.config.Decode)
	}
	m.calls = calls.New(calls.Config{
		Log: &hostlocal.Port{Broker: m.broker, Cluster: m.cluster}, Stores: m, Jobs: m.cluster, Now: m.config.Now, Audit: m.protection.note,
		NodeStatus: m.nodeAppStatus, GroupStatus: m.jobStatus, MemoryBytes: m.memory.Plan.Workers, Charge: m.memory.ChargeCall,
		Apps: m.cluster.Apps, Decoder: decoder, Ahead: m.clocks.ahead,
	})
}

// nodeAppStatus is the status of an application as far as nodes run it. It does not block.
func (m *Member) nodeAppStatus(name string) call.Status {
	placed := m.table.Load().App(name)
	switch {
	case len(placed.Hosts) == 0 && !m.apps.Runs(name):
		return call.Stopped
	case placed.Paused || m.apps.Paused(name) || m.workerApps.Paused(name):
		return call.Paused
	case m.workerApps.WaitsForWorker(name):
		return call.Waiting
	}
	return call.Running
}

// jobStatus is the status of an application that no node runs. The members of its consumer group are the instances of a job.
func (m *Member) jobStatus(ctx context.Context, name string) (status call.Status, job bool, _ error) {
	groups, err := broker.Await(ctx, func(done func([]broker.DescribedGroup)) {
		m.cluster.DescribeGroups(localWho, []string{name}, m.by(ctx), done)
	})
	switch {
	case err != nil:
		return "", false, err
	case groups[0].Hosted(): // this node's metadata is behind
		return call.Running, false, nil
	case len(groups[0].Members) == 0:
		return call.Stopped, false, groups[0].Err
	}
	if report, err := m.cluster.App(localWho, name); err == nil && report.Paused { // a job need not send reports
		return call.Paused, true, nil
	}
	return call.Running, true, nil
}

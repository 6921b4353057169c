package cluster

import (
	"context"
	nethttp "net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client/schemas"
	registryapi "github.com/millstream-io/millstream/cluster/gateway/http/registry"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
)

// Schemas is an in-process client of the schema registry. It needs no listener and no authentication. Without Config.Schemas its
// requests fail with schema.NotPermitted.
func (m *Member) Schemas() *schemas.Client { return m.schemasAs(localWho, m.port()) }

// schemasAs is Schemas for a caller whose requests are checked against ACLs.
func (m *Member) schemasAs(who broker.Who, rules broker.Port) *schemas.Client {
	gate := &router.Gate{Who: func(nethttp.ResponseWriter, *nethttp.Request) (broker.Who, error) {
		switch {
		case m.registry == nil:
			return who, schema.Refuse(schema.NotPermitted, "this node has no registry; set Config.Schemas to languages.All()")
		case m.closing():
			return who, schema.Refuse(schema.LogFailed, "the node is closed")
		}
		return who, nil
	}}
	return schemas.New("localhost", schemas.Options{Transport: registryapi.InProcess(gate, rules, registryapi.Options{
		Registry: func() *registry.Registry { return m.registry }, Audit: m.protection.note,
	})})
}

// openRegistry reads nothing yet.
func (m *Member) openRegistry() {
	if len(m.config.Schemas) == 0 {
		return
	}
	m.registry = registry.New(registry.Options{
		Client: m.ownClient(), Languages: m.config.Schemas, Shared: m.config.linked(), Logger: m.config.Logger, Now: m.config.Now,
		MaxBytes: m.memory.Plan.Schemas(),
		CatchUp:  func(ctx context.Context) error { return m.patiently(ctx, func() error { return m.awaitTable(ctx) }) },
		Confirm: func(ctx context.Context) error {
			return m.patiently(ctx, func() error { return m.confirmLeader(ctx, registry.Topic) })
		},
	})
}

// awaitTable waits until the local table has every change that was committed before the call.
func (m *Member) awaitTable(ctx context.Context) error {
	caughtUp, err := broker.Await(ctx, func(done func(bool)) { m.catchUp(m.by(ctx), done) })
	if err == nil && !caughtUp {
		err = fault.New(fault.LeaderNotAvailable, "the metadata has no leader").WithHint("retry in a moment")
	}
	return err
}

// confirmLeader requests the producers of a topic's partition 0: a leader responds to that only when its followers have confirmed
// its leadership.
func (m *Member) confirmLeader(ctx context.Context, topic string) error {
	a, err := broker.Await(ctx, func(done func([]broker.DescribedProducers)) {
		m.cluster.DescribeProducers(localWho, []broker.PartitionName{{Topic: topic}}, m.by(ctx), done)
	})
	if err != nil || fault.CodeOf(a[0].Err) == fault.UnknownTopicOrPartition && m.table.Load().Topics[topic] == nil {
		return err // the following read reports that the topic is gone
	}
	return a[0].Err
}

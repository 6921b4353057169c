package cluster

import (
	"context"
	nethttp "net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client/schemas"
	registryapi "github.com/millstream-io/millstream/cluster/gateway/http/registry"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/registry"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
)

// Schemas is a client of the schema registry inside the process. It needs no door and no login. Without Config.Schemas it is
// refused, with schema.NotPermitted.
func (m *Member) Schemas() *schemas.Client { return m.schemasAs(localWho, m.port()) }

// schemasAs is Schemas for somebody whom rules decide about.
func (m *Member) schemasAs(who broker.Who, rules broker.Port) *schemas.Client {
	gate := &router.Gate{Who: func(nethttp.ResponseWriter, *nethttp.Request) (broker.Who, error) {
		switch {
		case m.registry == nil:
			return who, schema.Refuse(schema.NotPermitted, "this member has no registry; set Config.Schemas to languages.All()")
		case m.closing():
			return who, schema.Refuse(schema.LogFailed, "the member is closed")
		}
		return who, nil
	}}
	return schemas.New("localhost", schemas.Options{Transport: registryapi.InProcess(gate, rules, registryapi.Options{
		Registry: func() *registry.Registry { return m.registry }, Audit: m.note,
	})})
}

// openRegistry reads nothing yet.
func (m *Member) openRegistry() {
	if len(m.config.Schemas) == 0 {
		return
	}
	m.registry = registry.New(registry.Options{
		Client: m.ownClient(), Languages: m.config.Schemas, Shared: m.config.linked(), Logger: m.config.Logger, Now: m.config.Now,
		CatchUp: func(ctx context.Context) error { return m.patiently(ctx, func() error { return m.awaitTable(ctx) }) },
		Confirm: func(ctx context.Context) error {
			return m.patiently(ctx, func() error { return m.confirmLeader(ctx, registry.Topic) })
		},
	})
}

// awaitTable waits until the table here has all that was decided before.
func (m *Member) awaitTable(ctx context.Context) error {
	caughtUp, err := broker.Await(ctx, func(done func(bool)) { m.catchUp(m.by(ctx), done) })
	if err == nil && !caughtUp {
		err = fault.New(fault.LeaderNotAvailable, "the metadata has no leader").WithHint("retry in a moment")
	}
	return err
}

// confirmLeader asks partition 0 of a topic for its producers: a leader answers that only when its peers have confirmed it.
func (m *Member) confirmLeader(ctx context.Context, topic string) error {
	a, err := broker.Await(ctx, func(done func([]broker.DescribedProducers)) {
		m.cluster.DescribeProducers(localWho, []broker.PartitionName{{Topic: topic}}, m.by(ctx), done)
	})
	if err != nil || fault.CodeOf(a[0].Err) == fault.UnknownTopicOrPartition && m.table.Load().Topics[topic] == nil {
		return err // who goes on to read hears that it is gone
	}
	return a[0].Err
}

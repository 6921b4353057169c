package cluster

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/relay"
	"github.com/millstream-io/millstream/proto/record"
)

// openRelay creates the relay, which forwards clients' requests to other nodes and serves those that they forward. A single node
// needs none.
func (m *Member) openRelay() (err error) {
	var others *actors.System
	if m.cluster = m.broker; m.config.linked() {
		if m.relay, err = relay.New(relay.Options{Self: m.id.member, Port: m.broker, System: m.system, Now: m.config.Now}); err != nil {
			return err
		}
		m.cluster, others = m.relay, m.system
	}
	m.openJobs()
	return m.fanout.Open(m.id.member, m.table.Load, others)
}

// settled calls done when the local table is as new as the controller's, or the controller could not be reached.
func (m *Member) settled(deadline time.Time, done func()) {
	m.catchUp(deadline, func(bool) { done() })
}

// catchUp calls done once the local table has every change that was committed before the call, or with false.
func (m *Member) catchUp(deadline time.Time, done func(caughtUp bool)) {
	if _, here := m.system.Lookup(controller.KindName, controllerName); here || m.relay == nil {
		done(true)
		return
	}
	if v := m.directory.here.Load().byID[m.id.metadata].view.Load(); v != nil {
		if on, ok := m.peers.on(record.TopicPartition{}, v.LeaderReplica); ok {
			m.relay.CatchUp(on, deadline, done)
			return
		}
	}
	done(false)
}

// closeRelay ends the relay's retries.
func (m *Member) closeRelay() {
	if m.relay != nil {
		m.relay.Close()
	}
}

// port is all that a gateway gets of the node: an interface that reaches every node. The Kafka gateway gets the local broker
// instead, because its clients route their own requests.
func (m *Member) port() broker.Port { return m.clientPort }

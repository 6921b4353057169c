package cluster

import (
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/relay"
	"github.com/millstream-io/millstream/proto/record"
)

// openRelay makes what leads clients to other members, and serves those of the others. A member alone has only
// itself to ask.
func (m *Member) openRelay() (err error) {
	m.cluster = m.broker
	if !m.config.linked() {
		return m.inquiry.Open(m.id.member, m.table.Load, nil)
	}
	if err := m.inquiry.Open(m.id.member, m.table.Load, m.system); err != nil {
		return err
	}
	r, err := relay.New(relay.Options{Self: m.id.member, Port: m.broker, System: m.system, Now: m.config.Now})
	if err == nil {
		m.cluster = r
	}
	return err
}

// settled runs done when the table here is as new as that of the member whose controller has just answered, or could not be
// asked.
func (m *Member) settled(deadline time.Time, done func()) {
	m.catchUp(deadline, func(bool) { done() })
}

// catchUp runs done when the table here has all that was decided before, or with false.
func (m *Member) catchUp(deadline time.Time, done func(caughtUp bool)) {
	r, linked := m.cluster.(*relay.Relay)
	if _, here := m.system.Lookup(controller.KindName, controllerName); here || !linked {
		done(true)
		return
	}
	if v := m.directory.here.Load().byID[m.id.metadata].view.Load(); v != nil {
		if on, ok := m.peers.on(record.TopicPartition{}, v.LeaderReplica); ok {
			r.CatchUp(on, deadline, done)
			return
		}
	}
	done(false)
}

// closeRelay ends what would be tried again.
func (m *Member) closeRelay() {
	if r, ok := m.cluster.(*relay.Relay); ok {
		r.Close()
	}
}

// port is what doors get, and all that they get: the port to all members. The Kafka door gets that of this member, because
// its clients know whom to ask.
func (m *Member) port() broker.Port { return m.cluster }

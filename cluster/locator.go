package cluster

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/record"
)

// locator is the broker's way to the actors of its node: each kind has its own host.
type locator struct{ m *Member }

var _ broker.Directory = locator{}

func (l locator) Replica(tp record.TopicPartition) (broker.Replica, bool) {
	return l.m.directory.Replica(tp)
}
func (l locator) Controller() (actors.Ref, bool)                      { return l.m.directory.Controller() }
func (l locator) Transactor(id string) (actors.Ref, error)            { return l.m.transactions.Transactor(id) }
func (l locator) Stream(tp record.TopicPartition) (actors.Ref, error) { return l.m.streams.Stream(tp) }
func (l locator) Group(name string) (actors.Ref, error)               { return l.m.groups.Group(name) }
func (l locator) Room(bytes int) bool                                 { return l.m.groups.Room(bytes) }

func (l locator) Elsewhere(tp record.TopicPartition) (broker.Leadership, bool) {
	return l.m.peers.Elsewhere(tp)
}

func (l locator) Groups(deadline time.Time, done func(map[string]group.Summary, error)) {
	l.m.groups.Groups(deadline, done)
}

package broker_test

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Group knows no group: what groups do is tested with a whole member.
func (m *member) Group(name string) (actors.Ref, error) {
	return actors.Ref{}, fault.New(fault.NotCoordinator, "group %q is not here", name)
}

// Groups are none.
func (m *member) Groups(_ time.Time, done func(map[string]group.Summary, error)) { done(nil, nil) }

// Room has room.
func (m *member) Room(int) bool { return true }

// Transactor knows no transactional id, likewise.
func (m *member) Transactor(id string) (actors.Ref, error) {
	return actors.Ref{}, fault.New(fault.NotCoordinator, "transactional id %q is not here", id)
}

// Stream knows no stream, likewise.
func (m *member) Stream(tp record.TopicPartition) (actors.Ref, error) {
	return actors.Ref{}, fault.New(fault.NotLeader, "stream %s is not here", tp)
}

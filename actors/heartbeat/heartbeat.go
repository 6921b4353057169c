package heartbeat

import (
	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/liveness"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// KindName is the name of the kind, and Name that of its one activation on each node.
const (
	KindName = "heartbeat"
	Name     = "node"
)

// Ports holds the actor's dependencies. Its functions run in Receive and must not block.
type Ports struct {
	Self      record.MemberID
	Connected func() []record.MemberID // called when an incarnation starts
	Send      func(to record.MemberID, h *peerv1.Heartbeat)
	Publish   func(liveness.Contacts) // also notifies every replica
	Ended     func(liveness.Ended)
	Permit    func(record.ReplicaID)
	Ticked    func()
}

// Kind returns the actor kind. It accepts every liveness.Input, and the heartbeats of other nodes.
func Kind(ports func(actors.Identity) Ports, restart supervise.Policy) actors.Kind {
	return actors.Kind{Name: KindName, Restart: restart, New: func(id actors.Identity) actors.Actor { return &shell{p: ports(id)} }}
}

type shell struct {
	p       Ports
	monitor *liveness.Monitor
}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		s.monitor = liveness.New(s.p.Self, uint64(c.Now().UnixNano()))
		s.p.Publish(liveness.Contacts{})
		for _, node := range s.p.Connected() {
			s.step(liveness.Connected{Node: node})
		}
		c.After(liveness.Interval, liveness.Tick{})
	case liveness.Tick:
		s.step(m)
		s.p.Ticked()
		c.After(liveness.Interval, m)
	case *peerv1.Heartbeat:
		s.step(decode(m))
	case liveness.Input:
		s.step(m)
	case actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (s *shell) step(in liveness.Input) {
	e := s.monitor.Step(in)
	for _, h := range e.Send {
		s.p.Send(h.To, encode(h))
	}
	if e.Contacts != nil {
		s.p.Publish(e.Contacts)
	}
	for _, ended := range e.Ended {
		s.p.Ended(ended)
	}
	for _, id := range e.Permit {
		s.p.Permit(id)
	}
}

func encode(h liveness.Heartbeat) *peerv1.Heartbeat {
	m := &peerv1.Heartbeat{
		From: uint64(h.From), To: uint64(h.To), Epoch: h.Epoch, Sequence: h.Sequence, Echo: h.Echo, Offset: h.Offset, Ack: h.Ack,
	}
	for _, e := range h.Ended {
		m.Ended = append(m.Ended, &peerv1.Ended{
			Topic: e.Group.Topic[:], Partition: int32(e.Group.Partition), Replica: uint64(e.Replica), Term: e.Term, Incarnation: e.Incarnation,
		})
	}
	return m
}

func decode(m *peerv1.Heartbeat) liveness.Heartbeat {
	h := liveness.Heartbeat{
		From: record.MemberID(m.From), To: record.MemberID(m.To), Epoch: m.Epoch, Sequence: m.Sequence, Echo: m.Echo,
		Offset: m.Offset, Ack: m.Ack,
	}
	for _, e := range m.Ended {
		is := liveness.Ended{Replica: record.ReplicaID(e.Replica), Term: e.Term, Incarnation: e.Incarnation}
		copy(is.Group.Topic[:], e.Topic)
		is.Group.Partition = record.Partition(e.Partition)
		h.Ended = append(h.Ended, is)
	}
	return h
}

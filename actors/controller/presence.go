package controller

import (
	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// PresenceKind is the kind of the actor that sends a node's heartbeats to the controller.
const PresenceKind = "presence"

// PresenceName is the name of its one activation on each node.
const PresenceName = "member"

// Probe requests a node's current state from its presence actor. The response is Probed. The last heartbeat is not enough: it may
// be a second old, and the node may have died since.
type Probe struct {
	Log *record.TopicPartition // also report the log end of its replica of this partition
}

// Probed is the response to Probe.
type Probed struct {
	FreeBytes int64
	Report    placement.Report
	Log       *LogState // nil without a replica that has a log
}

// LogState is the end of a replica's log.
type LogState struct {
	Replica        record.ReplicaID
	Term, LastTerm uint64 // the newest known raft term, and that of the last entry
	End            record.Offset
	Damaged        bool
}

// PresencePorts holds the presence actor's dependencies. Its functions are called in Receive and must not block.
type PresencePorts struct {
	// Here sends a heartbeat to the controller, on whichever node that runs. done runs exactly once, on any goroutine.
	Here func(done func(error))
	// Refused is called when the controller rejects this node as a duplicate of another with the same id.
	Refused func(error)
	// Probe computes the response to a Probe message.
	Probe func(Probe) Probed
}

// Presence returns the kind. A heartbeat without a response is not retried, because the next one is due in a second.
func Presence(ports func(actors.Identity) PresencePorts, restart supervise.Policy) actors.Kind {
	return actors.Kind{
		Name: PresenceKind, Restart: restart,
		New: func(id actors.Identity) actors.Actor { return &presence{p: ports(id)} },
	}
}

type presence struct{ p PresencePorts }

type (
	beat     struct{}
	answered struct{ err error }
)

// Receive implements actors.Actor.
func (s *presence) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started, beat:
		post := c.Post()
		s.p.Here(func(err error) { post(answered{err}) })
		c.After(placement.Beat, beat{})
	case Probe:
		c.Reply(s.p.Probe(m))
	case answered:
		if fault.CodeOf(m.err) == fault.FencedInstanceID {
			s.p.Refused(m.err)
		}
	case actors.Stopping:
	default:
		c.Unknown(m)
	}
}

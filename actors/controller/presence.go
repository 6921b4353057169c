package controller

import (
	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// PresenceKind is the name of the kind that tells the controller that a member is there.
const PresenceKind = "presence"

// PresenceName is the name of its one activation on each member.
const PresenceName = "member"

// Probe asks the presence of a member how that is at this moment; answered by Probed. The last beat may be a second old, and its
// sender dead.
type Probe struct {
	Log *record.TopicPartition // also how far its replica of this partition has come
}

// Probed answers Probe.
type Probed struct {
	FreeBytes int64
	Report    placement.Report
	Log       *LogState // nil without a replica that has a log
}

// LogState is the end of a replica's log.
type LogState struct {
	Replica        record.ReplicaID
	Term, LastTerm uint64 // the newest that it knows of, and that of its last entry
	End            record.Offset
	Damaged        bool
}

// PresencePorts is what it works with. Its functions are called in Receive and must not block.
type PresencePorts struct {
	// Here sends a Here to the controller, wherever it lives; done runs exactly once, on any goroutine.
	Here func(done func(error))
	// Refused is told when the controller takes this member for a copy of itself.
	Refused func(error)
	// Probe answers the message of that name.
	Probe func(Probe) Probed
}

// Presence makes the kind. A beat that is not answered is not repeated: the next one is due in a second.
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

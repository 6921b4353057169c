package leaders

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/proto/record"
)

// KindName is the name of the kind, and Name that of its one activation on each member.
const (
	KindName = "leaders"
	Name     = "member"
)

// gather is how long changes wait for others: after a failover many partitions change hands at once.
const gather = 20 * time.Millisecond

// Lead is one partition that a member leads.
type Lead struct {
	Partition record.TopicPartition
	Replica   record.ReplicaID
	Epoch     record.Epoch
	InSync    []record.MemberID
}

// Local tells of a partition whose replica lives here; Epoch is record.NoEpoch where it does not lead.
type Local struct{ Lead }

// Came says that a member is connected, Gone that it is no more.
type (
	Came struct{ Member record.MemberID }
	Gone struct{ Member record.MemberID }
)

// Told is what one member tells another. All says that it leads nothing else.
type Told struct {
	From  record.MemberID
	All   bool
	Leads []Lead
	Over  []record.TopicPartition
}

// Known is who leads what elsewhere. It is immutable.
type Known map[record.MemberID]map[record.TopicPartition]Lead

// Leader finds who leads a partition.
func (k Known) Leader(tp record.TopicPartition) (on record.MemberID, l Lead, ok bool) {
	for m, leads := range k {
		if is, has := leads[tp]; has && (!ok || is.Epoch > l.Epoch) {
			on, l, ok = m, is, true
		}
	}
	return on, l, ok
}

// Ports is what the activation works with. Its functions run in Receive and must not block.
type Ports struct {
	Self    record.MemberID
	Tell    func(to record.MemberID, m Told)
	Publish func(Known)
}

// Kind makes the kind.
func Kind(ports func(actors.Identity) Ports, restart supervise.Policy) actors.Kind {
	return actors.Kind{
		Name: KindName, Restart: restart,
		New: func(id actors.Identity) actors.Actor {
			return &shell{
				p: ports(id), mine: map[record.TopicPartition]Lead{}, fresh: map[record.TopicPartition]bool{}, known: Known{},
				here: map[record.MemberID]bool{},
			}
		},
	}
}

type shell struct {
	p     Ports
	mine  map[record.TopicPartition]Lead
	fresh map[record.TopicPartition]bool // changed since the last Told
	here  map[record.MemberID]bool       // who is connected
	known Known
}

type tell struct{}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case Local:
		s.change(c, m.Lead)
	case tell:
		s.tell()
	case Came:
		s.here[m.Member] = true
		s.p.Tell(m.Member, Told{From: s.p.Self, All: true, Leads: slices.Collect(maps.Values(s.mine))})
	case Gone:
		delete(s.here, m.Member)
		s.replace(m.Member, nil)
	case Told:
		s.told(m)
	case actors.Started, actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (s *shell) change(c actors.Context, l Lead) {
	if is, leads := s.mine[l.Partition]; leads && l.Epoch == record.NoEpoch && l.Replica != 0 && l.Replica != is.Replica {
		return // a damaged replica, whose successor on this member leads
	}
	if l.Epoch == record.NoEpoch {
		delete(s.mine, l.Partition)
	} else {
		s.mine[l.Partition] = l
	}
	if len(s.fresh) == 0 {
		c.After(gather, tell{})
	}
	s.fresh[l.Partition] = true
}

func (s *shell) tell() {
	m := Told{From: s.p.Self}
	for tp := range s.fresh {
		if l, ok := s.mine[tp]; ok {
			m.Leads = append(m.Leads, l)
		} else {
			m.Over = append(m.Over, tp)
		}
	}
	clear(s.fresh)
	for to := range s.here {
		s.p.Tell(to, m)
	}
}

func (s *shell) told(m Told) {
	leads := map[record.TopicPartition]Lead{}
	if !m.All {
		leads = maps.Clone(s.known[m.From])
		if leads == nil {
			return // it has gone, or tells everything soon
		}
	}
	for _, tp := range m.Over {
		delete(leads, tp)
	}
	for _, l := range m.Leads {
		leads[l.Partition] = l
	}
	s.replace(m.From, leads)
}

// replace publishes what one member has told; nil forgets it.
func (s *shell) replace(of record.MemberID, leads map[record.TopicPartition]Lead) {
	s.known = maps.Clone(s.known)
	if leads == nil {
		delete(s.known, of)
	} else {
		s.known[of] = leads
	}
	s.p.Publish(s.known)
}

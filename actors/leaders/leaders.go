package leaders

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/proto/record"
)

// KindName is the name of the kind, and Name that of its one activation on each node.
const (
	KindName = "leaders"
	Name     = "member"
)

// batchDelay is how long changes are batched: after a failover, many partitions change their leader at once.
const batchDelay = 20 * time.Millisecond

// Lead is one partition that a node leads.
type Lead struct {
	Partition record.TopicPartition
	Replica   record.ReplicaID
	Epoch     record.Epoch
	InSync    []record.MemberID
}

// Local reports the leadership of a local replica. Epoch is record.NoEpoch if the replica is not the leader.
type Local struct{ Lead }

// Came reports that a node has connected, and Gone that it has disconnected.
type (
	Came struct{ Member record.MemberID }
	Gone struct{ Member record.MemberID }
)

// Told is a leadership announcement from one node to another. All marks a complete list.
type Told struct {
	From  record.MemberID
	All   bool
	Leads []Lead
	Over  []record.TopicPartition
}

// Known holds the partitions that other nodes lead. It is immutable.
type Known map[record.MemberID]map[record.TopicPartition]Lead

// Leader finds the leader of a partition.
func (k Known) Leader(tp record.TopicPartition) (on record.MemberID, l Lead, ok bool) {
	for m, leads := range k {
		if is, has := leads[tp]; has && (!ok || is.Epoch > l.Epoch) {
			on, l, ok = m, is, true
		}
	}
	return on, l, ok
}

// Ports holds the actor's dependencies. Its functions run in Receive and must not block.
type Ports struct {
	Self    record.MemberID
	Tell    func(to record.MemberID, m Told)
	Publish func(Known)
}

// Kind returns the actor kind.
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
	here  map[record.MemberID]bool       // the connected nodes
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
		return // a damaged replica, whose replacement on this node is the leader
	}
	if l.Epoch == record.NoEpoch {
		delete(s.mine, l.Partition)
	} else {
		s.mine[l.Partition] = l
	}
	if len(s.fresh) == 0 {
		c.After(batchDelay, tell{})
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
			return // the node has disconnected, or will soon send a complete list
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

// replace publishes the announcements of one node; nil removes them.
func (s *shell) replace(of record.MemberID, leads map[record.TopicPartition]Lead) {
	s.known = maps.Clone(s.known)
	if leads == nil {
		delete(s.known, of)
	} else {
		s.known[of] = leads
	}
	s.p.Publish(s.known)
}

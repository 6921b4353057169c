package placement

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// State is where a node is in its life cycle. The numbers are stored.
type State uint8

// The states. Only active nodes get leaders, tasks and, while there are enough of them, replicas.
const (
	StateActive   State = iota
	StateDraining       // it hands over its leaders and tasks, and keeps its replicas
	StateLeaving        // it also gives up its replicas and its vote, and is removed then
	StateRemoved
)

// String returns the state in one word.
func (s State) String() string {
	if s > StateRemoved {
		return "unknown"
	}
	return [...]string{"active", "draining", "leaving", "removed"}[s]
}

// Listener returns the advertised address of a named Kafka listener, or of the default one for no name; it is empty if the node
// has no such listener.
func (m *Member) Listener(name string) string {
	if name == "" {
		return m.Address
	}
	for pair := range strings.SplitSeq(m.Listeners, ",") {
		if address, ok := strings.CutPrefix(pair, name+"="); ok {
			return address
		}
	}
	return ""
}

// Keeps reports whether a node has a replica of any topic.
func (t *Table) Keeps(m record.MemberID) bool {
	for _, topic := range t.Topics {
		for _, p := range topic.Partitions {
			if _, ok := p.On(m); ok {
				return true
			}
		}
	}
	return false
}

// Abandoned reports whether the cluster has gone on without a node: the node is away and has no replicas, while three other nodes
// are present and hold the topics. Release 0.2.0 left replaced nodes in that state.
func (t *Table) Abandoned(m record.MemberID) bool {
	is := t.Members[m]
	return is != nil && is.Away && len(t.Topics) > 0 && len(present(t)) >= 3 && !t.Keeps(m)
}

// Superseding finds the node that has started with an empty data directory at the link address of an absent node.
func (t *Table) Superseding(old *Member) (*Member, bool) {
	for _, m := range t.MembersByID() {
		if old.Away && m.ID > old.ID && m.Link == old.Link && !m.Away && m.State == StateActive {
			return m, true
		}
	}
	return nil, false
}

// HoldsTasks reports whether a node runs a task that an active host of its application could take.
func (t *Table) HoldsTasks(m record.MemberID) bool {
	for _, a := range t.Apps {
		var runs, elsewhere bool
		for _, task := range a.Tasks {
			runs = runs || task.Member == m && task.Crashes == 0 // a crashing task is never moved
		}
		for id, h := range a.Hosts {
			is := t.Members[id]
			elsewhere = elsewhere || id != m && !h.Leaving && is != nil && is.State == StateActive
		}
		if runs && elsewhere {
			return true
		}
	}
	return false
}

// CheckDrain rejects draining the last active node that is present. Error: fault.InvalidReplicaAssignment.
func CheckDrain(t *Table, m record.MemberID) error {
	if slices.ContainsFunc(present(t), func(o record.MemberID) bool { return o != m && t.Members[o].State == StateActive }) {
		return nil
	}
	return fault.New(fault.InvalidReplicaAssignment, "no other node is active and there to take over from node %d", m).
		WithHint("start or undrain another node first")
}

// CheckLeave rejects removing a node if the other nodes cannot hold its replicas. voters is the number of voters of the metadata
// log. Error: fault.InvalidReplicaAssignment.
func CheckLeave(t *Table, m record.MemberID, voters int) error {
	if err := CheckDrain(t, m); err != nil {
		return err
	}
	rest := len(slices.DeleteFunc(present(t), func(o record.MemberID) bool { return o == m }))
	tooFew := func(what string, need int) error {
		return fault.New(fault.InvalidReplicaAssignment, "%s needs %d nodes, and without node %d only %d are there", what, need, m, rest).
			WithHint("start another node that joins the cluster, then try again")
	}
	if voters >= 3 && rest < 3 {
		return tooFew("the metadata", 3)
	}
	for _, topic := range t.TopicsByName() {
		for _, p := range topic.Partitions {
			if _, has := p.On(m); has && len(p.Wished()) > rest {
				return tooFew("topic "+topic.Name, len(p.Wished()))
			}
		}
	}
	return nil
}

// WithState returns the table as it would be with a node in another state.
func (t *Table) WithState(m record.MemberID, s State, successor record.MemberID) *Table {
	next, is := *t, *t.Members[m]
	is.State, is.Successor = s, successor
	next.Members = map[record.MemberID]*Member{}
	for id, other := range t.Members {
		next.Members[id] = other
	}
	next.Members[m] = &is
	return &next
}

// InOneRack reports whether one rack has the majority of three or more nodes, in a cluster with several racks.
func (t *Table) InOneRack(members []record.MemberID) bool {
	if len(members) < 3 {
		return false
	}
	at := slices.IndexFunc(members, func(m record.MemberID) bool { return t.sharing(m, members) >= len(members)/2 })
	for _, other := range t.Members {
		if at >= 0 && other.Rack != "" && other.Rack != t.Members[members[at]].Rack {
			return true
		}
	}
	return false
}

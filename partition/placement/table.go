package placement

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
)

// Table says what exists and where it lives. It is immutable: every change of the metadata makes a new one.
// The nil Table is empty: its methods may be called.
type Table struct {
	Version      uint64 // raft index of the change that made it
	ClusterID    string // empty before the first command of the cluster
	Members      map[record.MemberID]*Member
	Topics       map[string]*Topic
	ByID         map[record.TopicID]*Topic
	Apps         map[string]*App
	NextProducer record.ProducerID // the first producer id that was not given in a block
	Access       *permit.Table     // users, rules and quotas; nil where there are none

	Definitions map[string][]definition.Definition // by kind, ascending by name
	HeldAt      uint32                             // an upgrade is held open, and no newer format may be written; 0: no hold

	Removed  map[record.MemberID]*Member // no longer in Members; their ids and data directories never come back
	Balancer Balancer
	Tiered   bool // a topic is or was tiered, so the object store may have segments

	Config config.Cluster           // cluster-wide defaults; the configurations in Topics and Groups include them
	Groups map[string]*config.Group // only groups with settings of their own; see GroupConfig
}

// Member is one process of the cluster. All below Rack is zero for the only member of a cluster that nobody can join.
type Member struct {
	ID      record.MemberID
	Address string // advertised address of the Kafka door, "host:port", empty without one
	Rack    string

	Link     string           // where other members reach it, "host:port"
	GRPC     string           // advertised address of the gRPC door, empty without one
	Metadata record.ReplicaID // its replica of the metadata log
	Start    uint64           // how often it had been started when it registered last
	Life     uint64           // which run of the process that was: two of one Start are two directories
	Newest   uint32           // the newest version of what members store and send that its build knows
	Away     bool             // the controller has not heard of it for a while, or it has not registered yet

	Directory uint64 // the number that its data directory joined with, 0 for the first member

	Listeners   string // its named Kafka listeners, "name=host:port" with commas
	AwaySinceMs int64  // when it was last heard of, while it is away; 0 where that is not known
	State       State
	Successor   record.MemberID // takes its replicas while it leaves; 0: all others

	LeaderRate, FollowerRate int64 // bytes per second that moves may copy from it and to it; 0: Balancer.Rate
}

// Topic is one life of a topic.
type Topic struct {
	Name       string
	ID         record.TopicID
	Internal   bool // only the cluster itself writes it; clients may not make, change or delete it
	Config     config.Topic
	Partitions []Partition // by partition number

	DefaultReplicas bool // nobody named the number of its replicas, so it goes up with the default
	RestoreReplicas int  // how many it had before a recovery, and is to have again; 0 without one
	Restoring       bool // its logs are being written from a backup, and its replicas do not run yet

	GrownFrom []int32 // its earlier partition counts, ascending; release 0.3.0 recorded none
	Ends      []Ends  // at each growth, and when SQL could not order two records; the oldest first

	Mirror *Mirror // nil unless a mirror has created it
}

// Partition lists the replicas of one partition; the first is the preferred leader. Next, where it is not empty, are those
// that are to take over: those that stay are in both, and the new ones live and get the log already.
type Partition struct {
	Replicas []Replica
	Next     []Replica

	Pin       Pin
	Cancelled bool // the move is to end with whichever replicas vote by then
}

// Replica is one placement of one partition on one member.
type Replica struct {
	ID     record.ReplicaID
	Member record.MemberID
	Joins  bool // it gets the log from others, and so must never begin one

	RecoveredIn uint64 // the term in which a recovery made it the whole group; 0 without one
}

// Topic returns the topic of that name.
func (t *Table) Topic(name string) (*Topic, bool) {
	if t == nil {
		return nil, false
	}
	topic, ok := t.Topics[name]
	return topic, ok
}

// TopicByID returns the topic of that id.
func (t *Table) TopicByID(id record.TopicID) (*Topic, bool) {
	if t == nil {
		return nil, false
	}
	topic, ok := t.ByID[id]
	return topic, ok
}

// Partition returns one partition of one life of a topic, and the topic.
func (t *Table) Partition(tp record.TopicPartition) (*Topic, Partition, bool) {
	topic, ok := t.TopicByID(tp.Topic)
	if !ok || tp.Partition < 0 || int(tp.Partition) >= len(topic.Partitions) {
		return nil, Partition{}, false
	}
	return topic, topic.Partitions[tp.Partition], true
}

// TopicsByName returns all topics, ascending by name.
func (t *Table) TopicsByName() []*Topic {
	if t == nil {
		return nil
	}
	return sortedValues(t.Topics)
}

// MembersByID returns all members, ascending by id.
func (t *Table) MembersByID() []*Member {
	if t == nil {
		return nil
	}
	return sortedValues(t.Members)
}

// Replicas is how many replicas each partition of the topic is to have.
func (t *Topic) Replicas() int {
	if len(t.Partitions) == 0 {
		return 0
	}
	return len(t.Partitions[0].Wished())
}

// Wished lists the replicas that the partition is to have once nothing moves any more, preferred leader first.
func (p Partition) Wished() []Replica {
	if len(p.Next) > 0 {
		return p.Next
	}
	return p.Replicas
}

// ByDirectory returns the member that joined with a data directory.
func (t *Table) ByDirectory(directory uint64) (*Member, bool) {
	for _, m := range t.MembersByID() {
		if m.Directory == directory && directory != 0 {
			return m, true
		}
	}
	return nil, false
}

// Joinable reports whether others can join the cluster, or have joined it: a member says where to reach it.
func (t *Table) Joinable() bool {
	if t != nil {
		for _, m := range t.Members {
			if m.Link != "" {
				return true
			}
		}
	}
	return false
}

// On returns the replica that lives on a member. Where a damaged one is being renewed, that is the new one.
func (p Partition) On(m record.MemberID) (Replica, bool) {
	for _, replicas := range [...][]Replica{p.Next, p.Replicas} {
		for _, r := range replicas {
			if r.Member == m {
				return r, true
			}
		}
	}
	return Replica{}, false
}

// Members lists where the partition has replicas, each member once: first those that are wished for, as Kafka does.
func (p Partition) Members() []record.MemberID {
	members := MembersOf(p.Wished())
	for _, r := range p.Replicas {
		if !slices.Contains(members, r.Member) {
			members = append(members, r.Member)
		}
	}
	return members
}

// Changing lists the members that are getting their first replica of the partition, and those that are giving up their last.
func (p Partition) Changing() (adding, removing []record.MemberID) {
	all, have, wished := p.Members(), MembersOf(p.Replicas), len(p.Wished())
	return slices.DeleteFunc(slices.Clone(all[:wished]), func(m record.MemberID) bool { return slices.Contains(have, m) }), all[wished:]
}

// All lists every replica that the partition has at the moment.
func (p Partition) All() []Replica {
	all := p.Replicas
	for _, r := range p.Next {
		if !slices.Contains(p.Replicas, r) {
			all = append(slices.Clip(all), r)
		}
	}
	return all
}

func sortedValues[K interface{ ~string | ~uint64 }, V any](m map[K]V) []V {
	values := make([]V, 0, len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[k])
	}
	return values
}

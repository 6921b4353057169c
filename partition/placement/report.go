package placement

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Limits beyond which a node hands its leaderships to other nodes.
const (
	// Stall is how long a disk write may be outstanding.
	Stall = 2 * time.Second
	// RoomToLead is the free space, in bytes, below which writes are soon rejected.
	RoomToLead = 4 << 20
	// Quiet is how long a node's heartbeats may be missing.
	Quiet = 3 * Beat
)

// Report is a node's health, sent with each heartbeat. Field names are wire format.
type Report struct {
	TotalBytes int64         // of the volume of its logs; 0 where that is not known
	Stalled    time.Duration // how long a disk write has been outstanding
	Stopping   bool
	Broken     string             `json:",omitempty"` // why its storage rejects all or some writes
	Damaged    []record.ReplicaID `json:",omitempty"` // replicas that cannot be read in full
	Failed     []record.ReplicaID `json:",omitempty"` // those of them that do not vote either
	Peers      []record.MemberID  `json:",omitempty"` // the nodes that it is connected to, ascending

	Tiering      TieringReport `json:",omitzero"`
	RemoteRead   string        `json:",omitempty"` // why reads of the object store fail
	RemoteDamage []string      `json:",omitempty"` // errors that name missing or damaged objects

	Unserved []Unserved   `json:",omitempty"` // why its clients are not served; a cause precedes what may follow from it
	Backup   BackupReport `json:",omitzero"`

	InvalidCertificates []string `json:",omitempty"` // why certificates of its listeners are not valid now, sorted

	PendingLosses int `json:",omitempty"` // that it keeps in a file, because the metadata has not recorded them yet
}

// Unserved is a listener, or a share of the memory, that keeps clients out. Field names are wire format.
type Unserved struct{ Cause, Remedy string }

// BackupReport is what a node knows of the scheduled backups. It is zero while they are on time. Field names are wire format.
type BackupReport struct {
	Overdue  time.Duration `json:",omitempty"` // for how long none was complete, if that is much more than Interval
	Interval time.Duration `json:",omitempty"`
	Failures int           `json:",omitempty"` // of those that this node has started, since the cluster's last complete one
	Problem  string        `json:",omitempty"` // why the last of them has failed
	Skipped  int           `json:",omitempty"` // unavailable or damaged partitions that the last one lacks

	Verification BackupVerification `json:",omitzero"`

	OtherWriter  string `json:",omitempty"` // the id of a backup that a copy of the cluster, or its original, has made in the location
	PruneProblem string `json:",omitempty"` // why the last scheduled prune has left outdated data
}

// BackupVerification is what the controller has found in the scheduled backups. Field names are wire format.
type BackupVerification struct {
	Unrestorable int    `json:",omitempty"` // how many backups
	Newest       string `json:",omitempty"` // the id of one of them
	Damage       string `json:",omitempty"` // why that one cannot be restored
	Problem      string `json:",omitempty"` // why verification itself fails
	Cause        string `json:",omitempty"` // the kind of Damage; empty for any other than those below
}

// The values of BackupVerification.Cause.
const (
	BackupLost     = "lost" // an object is damaged or missing
	BackupArchived = "archived"
	BackupNeedsKey = "key"
)

// TieringReport is the state of a node's uploads. Field names are wire format.
type TieringReport struct {
	HasStore bool   // an object store is configured
	Probe    string `json:",omitempty"` // the name of an object that this process has written, and that all nodes must see
	Problem  string `json:",omitempty"` // why uploads or deletions wait; it names no topic
	Waiting  int    `json:",omitempty"` // how many of the partitions that it leads wait for that
	LagBytes int64  `json:",omitempty"` // of all partitions that it leads, not uploaded yet

	InLog   bool `json:",omitempty"` // Problem is one of a partition's log, not of the store
	Streams int  `json:",omitempty"` // partitions that it leads whose next leader would need the store to index their streams

	InUse      bool     `json:",omitempty"` // a topic is tiered
	Lost       []string `json:",omitempty"` // errors of the scrub that name missing or damaged objects
	Unreadable []string `json:",omitempty"` // and those that name other objects, such as archived ones
	Spared     []string `json:",omitempty"` // which unused objects stay until the operator decides, and why

	Conflict     string `json:",omitempty"` // why the objects may belong to another copy of the cluster
	ConflictAt   int64  `json:",omitempty"` // since when, in Unix seconds; 0 if another node's Owner would resolve it
	TakenOver    int64  `json:",omitempty"` // the operator has accepted the conflicts up to then
	Owner        bool   `json:",omitempty"` // it has used the store, and has no conflict
	UnknownTopic string `json:",omitempty"` // the URL of objects whose topic the metadata never had
	Checking     bool   `json:",omitempty"` // it has not explained all objects yet, so no node deletes any

	Keys string `json:",omitempty"` // the ids of its encryption keys, with spaces; the first encrypts
}

// Node is the current health of a node.
type Node struct {
	Report
	Reported  bool          // its build sends a Report
	FreeBytes int64         // on its volume
	Silent    time.Duration // since its last heartbeat
}

// Nodes holds the nodes that have sent a heartbeat.
type Nodes map[record.MemberID]Node

// Sound reports whether the node is healthy: it can store and serve records.
func (n Node) Sound() bool {
	return n.Silent < Quiet && n.Stalled < Stall && !n.Stopping && n.Broken == "" && n.FreeBytes >= RoomToLead
}

// Damaged reports whether a replica is known to be damaged.
func (all Nodes) Damaged(r Replica) bool { return slices.Contains(all[r.Member].Damaged, r.ID) }

// CanLead reports whether a replica is fit to lead. A node that has sent no heartbeat yet is assumed to be healthy.
func (all Nodes) CanLead(t *Table, r Replica) bool {
	is := t.Members[r.Member]
	n, heard := all[r.Member]
	return is != nil && !is.Away && is.State == StateActive && (!heard || n.Sound()) && !all.Damaged(r)
}

// WhyUnfit says, for the log, why a node fails CanLead.
func (all Nodes) WhyUnfit(t *Table, id record.MemberID) string {
	switch is, n := t.Members[id], all[id]; {
	case is != nil && is.State != StateActive:
		return "the node is " + is.State.String()
	case n.Stalled >= Stall:
		return "the disk is stalled"
	case n.Broken != "":
		return "the node is broken: " + n.Broken
	case n.FreeBytes < RoomToLead:
		return "the disk is full"
	}
	return "the node is unhealthy"
}

// Reaches reports whether one node is connected to another, according to its own report.
func (all Nodes) Reaches(from, to record.MemberID) bool {
	return from == to || !all[from].Reported || slices.Contains(all[from].Peers, to)
}

// Cut finds two live nodes that cannot reach each other.
func (all Nodes) Cut(t *Table) (a, b record.MemberID, found bool) {
	heard := slices.DeleteFunc(present(t), func(m record.MemberID) bool { n, ok := all[m]; return !ok || n.Silent >= Quiet })
	for i, a := range heard {
		for _, b := range heard[i+1:] {
			if !all.Reaches(a, b) || !all.Reaches(b, a) {
				return a, b, true
			}
		}
	}
	return 0, 0, false
}

// BetterConnected reports whether self should take over another node's leaderships, because a broken link hides that leader from
// a third node that self reaches. Clients of the third node would not find the leader.
func (all Nodes) BetterConnected(self, leader record.MemberID) bool {
	mine, theirs := all[self], all[leader]
	switch {
	case !slices.Contains(mine.Peers, leader):
		return false
	case theirs.Silent >= Quiet:
		return true // the controller receives heartbeats from self, but not from the leader
	case !theirs.Reported || slices.ContainsFunc(theirs.Peers, func(m record.MemberID) bool { return !all.Reaches(self, m) }):
		return false
	}
	return slices.ContainsFunc(mine.Peers, func(m record.MemberID) bool { return !all.Reaches(leader, m) })
}

// ReplicasOfLog lists the replicas of a partition, or of the metadata log for the zero TopicPartition.
func (t *Table) ReplicasOfLog(tp record.TopicPartition) []Replica {
	if tp != (record.TopicPartition{}) {
		_, p, _ := t.Partition(tp)
		return p.All()
	}
	var all []Replica
	for _, m := range t.MembersByID() {
		all = append(all, Replica{ID: m.Metadata, Member: m.ID})
	}
	return all
}

// Successor chooses the replica that takes the leadership of a log from self. It is in sync and can lead. Partitions take turns,
// so that no single node gets them all.
func (all Nodes) Successor(t *Table, tp record.TopicPartition, self record.MemberID, inSync []record.ReplicaID) (record.ReplicaID, bool) {
	fit := slices.DeleteFunc(slices.Clone(t.ReplicasOfLog(tp)), func(r Replica) bool {
		return r.Member == self || !slices.Contains(inSync, r.ID) || !all.Reaches(self, r.Member) || !all.CanLead(t, r)
	})
	if len(fit) == 0 {
		return 0, false
	}
	slices.SortFunc(fit, func(a, b Replica) int { return int(a.Member) - int(b.Member) })
	return fit[(int(tp.Topic[0])+int(tp.Partition)/len(inSync))%len(fit)].ID, true
}

package meta

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// How far a recovery raises counters. The survivors may not know the last assigned values, but clients and logs may.
const (
	TermGap     = 1000
	memberGap   = 100
	epochGap    = 1000
	idGap       = 1_000_000
	producerGap = 1_000_000_000
)

// Survivor is the replica from which a partition continues. Without a Replica, the partition restarts empty on the node.
type Survivor struct {
	Replica record.ReplicaID
	Member  record.MemberID
	Term    uint64 // the newest known term of the partition
}

// NewestTerm returns the term from which a recovery must count its gap. The survivor may have missed an earlier recovery, and without a
// survivor no log tells the term. It is for the proposer: all releases must apply a command alike.
func (s Survivor) NewestTerm(p placement.Partition, now time.Time) uint64 {
	term := s.Term
	for _, r := range p.All() {
		term = max(term, r.RecoveredIn)
	}
	if s.Replica == 0 {
		term = max(term, TermFloor(now))
	}
	return term
}

// TermFloor stands in for the term of a log that is lost. It is the minutes since 2026, which outgrow elections, restores and recoveries.
func TermFloor(now time.Time) uint64 {
	return uint64(max(0, now.Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))/time.Minute)) // Sub saturates, so it fits a leader epoch
}

// RecoverPartition makes one replica the only voter of a partition. The others are dropped, and new ones follow by
// placement.Raise.
func (p Policy) RecoverPartition(tp record.TopicPartition, s Survivor) Command {
	return operation(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_RecoverPartition{RecoverPartition: &diskv1.RecoverPartition{
		TopicId: tp.Topic[:], Partition: int32(tp.Partition), ReplicaId: uint64(s.Replica), MemberId: uint64(s.Member), Term: s.Term + TermGap,
	}}})
}

func (m *Machine) recoverPartition(c *diskv1.RecoverPartition) error {
	topic, err := m.topic(c.TopicId)
	if err != nil {
		return err
	}
	_, was, ok := m.table.Partition(record.TopicPartition{Topic: topic.ID, Partition: record.Partition(c.Partition)})
	s := Survivor{Replica: record.ReplicaID(c.ReplicaId), Member: record.MemberID(c.MemberId)}
	has := slices.ContainsFunc(was.All(), func(r placement.Replica) bool { return r.ID == s.Replica && r.Member == s.Member })
	switch {
	case m.table.Members[s.Member] == nil:
		return unknownMember(s.Member)
	case !ok || s.Replica != 0 && !has:
		return fault.New(fault.InvalidReplicaAssignment, "partition %s/%d has no replica %d on node %d", topic.Name, c.Partition,
			s.Replica, s.Member).WithHint("it has changed meanwhile: check again")
	}
	recovered := *topic
	recovered.Partitions = slices.Clone(topic.Partitions)
	m.keepOnly(&recovered, int(c.Partition), s, c.Term)
	m.putTopic(&recovered)
	return nil
}

// keepOnly leaves a partition one replica, and remembers how many it had. The topic must be the caller's own.
func (m *Machine) keepOnly(topic *placement.Topic, n int, s Survivor, term uint64) {
	was := topic.Partitions[n]
	if copies := len(was.Wished()); copies > 1 {
		topic.RestoreReplicas = max(topic.RestoreReplicas, copies)
	}
	for _, r := range was.All() {
		term = max(term, r.RecoveredIn+1)
	}
	is := placement.Replica{ID: s.Replica, Member: s.Member, RecoveredIn: term}
	if is.ID == 0 {
		is.ID = m.nextReplica
		m.nextReplica++
	}
	topic.Partitions[n] = placement.Partition{Replicas: []placement.Replica{is}}
}

// Recovery describes how a cluster continues after losing the majority of its metadata log.
type Recovery struct {
	ClusterID string            // a new one, so that the other nodes cannot come back
	Index     uint64            // at which the new metadata log begins
	Members   []record.MemberID // the survivors, which the table must know
	Survivor  func(record.TopicPartition) Survivor
}

// Recover rewrites the state outside of any log: the caller stores its Snapshot as the start of a new log. Each survivor gets a
// new replica of that log, and no task stays placed.
func (m *Machine) Recover(r Recovery) {
	// The newest format that may be stored: a recovery itself stores what 0.3.0 reads, and a node that was given up kept nothing back.
	// A higher version for the survivors would defeat a hold that is requested for their next start.
	stored := max(readByAll(m.table), BeforeHolds)
	t := m.editTopics()
	t.ClusterID, t.Version, m.nextMember = r.ClusterID, r.Index, m.lastMember()+memberGap
	m.raiseCounters()
	for _, was := range t.MembersByID() {
		if !slices.Contains(r.Members, was.ID) {
			m.remove(was.ID)
			continue
		}
		is := *was
		is.Metadata, is.State, is.Successor, is.Away, is.AwaySinceMs = m.nextReplica, placement.StateActive, 0, true, 0
		is.Newest = max(was.Newest, stored)
		m.nextReplica++
		m.putMember(is)
	}
	for _, was := range t.TopicsByName() {
		is := *was
		is.Partitions = slices.Clone(was.Partitions)
		for n := range is.Partitions {
			s := r.Survivor(record.TopicPartition{Topic: is.ID, Partition: record.Partition(n)})
			m.keepOnly(&is, n, s, s.Term+TermGap)
		}
		m.putTopic(&is)
	}
}

// raiseCounters takes all tasks off their nodes, and skips the ids and epochs that may have been assigned after this state.
func (m *Machine) raiseCounters() {
	m.edit().NextProducer += producerGap
	m.nextReplica, m.nextTopic, m.lastDefinition = m.nextReplica+idGap, m.nextTopic+idGap, m.lastDefinition+idGap
	clear(m.editApps().Apps)
	for _, app := range slices.Sorted(maps.Keys(m.epochs)) {
		m.epochs[app] += epochGap
		for task, p := range maps.Clone(m.producers[app]) {
			p.Epoch = record.ProducerEpoch(min(int(p.Epoch)+epochGap, int(placement.RetiredEpoch)-1))
			m.producers[app][task] = p
		}
	}
}

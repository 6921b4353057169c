package meta

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The oldest versions that know a snapshot: what began with the format, one with a topic that compacts, one
// with the producer of a task or with a topic that is not durable before it is acknowledged, one with what only
// clusters of several members have, one with the hosts of an application, one with the topic of transactions,
// one with the topic of queues or a topic key of streams, one with subject delete markers, one with a user, a rule or a quota,
// one of a cluster that has had a definition, and one with what a command of versionOfOperations has left.
const (
	snapshotOfMost          = 1
	snapshotOfCompaction    = 2
	snapshotOfTaskProducers = 3
	snapshotOfRelaxed       = 3
	snapshotOfSeveral       = 4
	snapshotOfHosts         = 5
	snapshotOfTransactions  = 6
	snapshotOfStreams       = 7
	snapshotOfMarkers       = 8
	snapshotOfAccess        = 9
	snapshotOfDefinitions   = 10
	snapshotOfOperations    = 11
	snapshotOfObjectStorage = 13 // with a topic that is being restored
)

// Snapshot returns the whole state, encoded. Equal states give equal bytes within one build.
func (m *Machine) Snapshot() []byte {
	s := &diskv1.MetadataSnapshot{
		Version:        snapshotOfMost,
		Index:          m.table.Version,
		ClusterId:      m.table.ClusterID,
		NextReplicaId:  uint64(m.nextReplica),
		NextTopic:      m.nextTopic,
		NextProducerId: int64(m.table.NextProducer),
	}
	for _, member := range m.table.MembersByID() {
		if s.Members = append(s.Members, storedMember(member)); reachable(member) {
			s.Version = snapshotOfSeveral
		}
	}
	for _, topic := range m.table.TopicsByName() {
		s.Topics = append(s.Topics, storedTopic(topic))
		switch {
		case movable(topic):
			s.Version = snapshotOfSeveral
		case topic.Config.FlushMs > 0:
			s.Version = max(s.Version, snapshotOfRelaxed)
		case topic.Config.Compact:
			s.Version = max(s.Version, snapshotOfCompaction)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.epochs)) {
		app := storedApp(name, m.epochs[name], m.table.Apps[name], m.producers[name])
		if s.Apps = append(s.Apps, app); len(app.Producers) > 0 {
			s.Version = max(s.Version, snapshotOfTaskProducers)
		}
		if app.Hosting != nil {
			s.Version = snapshotOfHosts
		}
	}
	if m.table.Topics[config.TransactionsTopic] != nil {
		s.Version = snapshotOfTransactions
	}
	for name, topic := range m.table.Topics {
		if name == config.QueuesTopic && topic.Internal || ofStreams(topic.Config.Overrides) {
			s.Version = max(s.Version, snapshotOfStreams)
		}
		if ofMarkers(topic.Config) {
			s.Version = max(s.Version, snapshotOfMarkers)
		}
	}
	if m.table.Access != nil {
		s.Version, s.Access = snapshotOfAccess, storedTable(m.table.Access)
	}
	if len(m.requests) > 0 {
		s.Version, s.Definitions = snapshotOfDefinitions, m.storedDefinitions()
	}
	m.storeOperations(s)
	m.storeSettings(s)
	if m.table.Tiered {
		s.Version = max(s.Version, snapshotOfTiering)
	}
	if slices.ContainsFunc(s.Topics, (*diskv1.StoredTopic).GetRestoring) {
		s.Version = max(s.Version, snapshotOfObjectStorage)
	}
	s.Version = max(s.Version, encryptionSnapshot(m.table), validationSnapshot(m.table))
	if slices.ContainsFunc(s.Topics, func(t *diskv1.StoredTopic) bool { return t.Mirror != nil }) {
		s.Version, s.Tiered = snapshotOfMirrors, m.table.Tiered
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(s)
	must(err == nil, "encode snapshot: %v", err)
	return b
}

// Restore replaces the state by a snapshot. On an error the state is as it was. Errors: fault.CorruptRecord,
// fault.UnsupportedVersion for a snapshot of a newer build.
func (m *Machine) Restore(snapshot []byte) error {
	s := new(diskv1.MetadataSnapshot)
	if err := proto.Unmarshal(snapshot, s); err != nil {
		return fault.New(fault.CorruptRecord, "decode metadata snapshot of %d bytes: %w", len(snapshot), err)
	}
	if s.Version > diskv1.MetadataSnapshotVersion {
		return fault.New(fault.UnsupportedVersion,
			"metadata snapshot version %d, this build reads up to %d", s.Version,
			diskv1.MetadataSnapshotVersion).WithHint("start a build that is not older than the data directory")
	}
	if s.Version == 0 {
		return damaged("it has no version")
	}
	r := New()
	r.table.Version, r.table.ClusterID = s.Index, s.ClusterId
	r.table.Tiered = s.Tiered || s.Version == snapshotOfTiering || s.Version == snapshotOfEncryptedTiering
	r.table.NextProducer = record.ProducerID(s.NextProducerId)
	r.nextReplica, r.nextTopic = record.ReplicaID(s.NextReplicaId), s.NextTopic
	for _, member := range s.Members {
		if err := r.restoreMember(member); err != nil {
			return err
		}
	}
	if err := r.restoreOperations(s); err != nil {
		return err
	}
	if err := r.restoreSettings(s); err != nil {
		return err
	}
	for _, topic := range s.Topics {
		if err := r.restoreTopic(topic); err != nil {
			return err
		}
	}
	for _, app := range s.Apps {
		if err := r.restoreApp(app); err != nil {
			return err
		}
	}
	if err := r.restoreAccess(s); err != nil {
		return err
	}
	if err := r.restoreDefinitions(s); err != nil {
		return err
	}
	*m = *r
	return nil
}

func (m *Machine) restoreMember(s *diskv1.RegisterMember) error {
	id := record.MemberID(s.GetMemberId())
	if _, ok := m.table.Members[id]; ok || id == 0 {
		return damaged("node %d is listed twice or has no id", id)
	}
	is := restoredMember(s)
	if is.State >= placement.StateRemoved {
		return damaged("node %d is in state %d", id, s.GetState())
	}
	if _, twice := m.table.ByDirectory(is.Directory); twice || !m.freeMetadata(is) {
		return damaged("node %d shares its data directory or replica %d of the metadata log", id, is.Metadata)
	}
	m.table.Members[id] = &is
	return nil
}

func restoredMember(s *diskv1.RegisterMember) placement.Member {
	is := withStanding(memberOf(s), s)
	is.Away, is.Directory = s.GetAway(), s.GetDirectory()
	return is
}

func (m *Machine) restoreTopic(s *diskv1.StoredTopic) error {
	_, twice := m.table.Topics[s.GetName()]
	if twice || s.GetName() == "" || len(s.GetTopicId()) != len(record.TopicID{}) {
		return damaged("topic %q stands in it twice or has no id", s.GetName())
	}
	topic := &placement.Topic{
		Name: s.GetName(), ID: record.TopicID(s.GetTopicId()), Internal: s.GetInternal(),
		Config: m.table.Config.Topic(s.GetName(), settingsOf(s.GetSettings())), DefaultReplicas: s.GetDefaultReplicas(),
		RestoreReplicas: int(s.GetRestoreReplicas()), Restoring: s.GetRestoring(), GrownFrom: s.GetGrownFrom(), Ends: endsOfTopic(s.GetEnds()),
	}
	if !wellFormedEnds(s.GetEnds()...) {
		return damaged("topic %s has incomplete ends", topic.Name)
	}
	if !wellFormedMirror(s.GetMirror()) {
		return damaged("topic %s has an incomplete mirror", topic.Name)
	}
	topic.Mirror = mirrorOf(s.GetMirror())
	if _, ok := m.table.ByID[topic.ID]; ok || len(s.GetPartitions()) == 0 {
		return damaged("topic %s shares its id or has no partition", topic.Name)
	}
	topic.Partitions = make([]placement.Partition, len(s.Partitions))
	for p, partition := range s.Partitions {
		var err error
		topic.Partitions[p].Pin, topic.Partitions[p].Cancelled = placement.Pin(partition.GetPin()), partition.GetCancelled()
		if topic.Partitions[p].Replicas, err = m.restoreReplicas(topic.Name, partition.GetReplicas()); err != nil {
			return err
		}
		if topic.Partitions[p].Next, err = m.restoreReplicas(topic.Name, partition.GetNext()); err != nil {
			return err
		}
		if len(topic.Partitions[p].Replicas) == 0 {
			return damaged("topic %s has no replica of partition %d", topic.Name, p)
		}
	}
	m.table.Topics[topic.Name], m.table.ByID[topic.ID] = topic, topic
	return nil
}

func (m *Machine) restoreReplicas(topic string, stored []*diskv1.StoredReplica) (replicas []placement.Replica, err error) {
	for _, r := range stored {
		id, on := record.ReplicaID(r.GetReplicaId()), record.MemberID(r.GetMemberId())
		if _, ok := m.table.Members[on]; !ok || id == 0 || id >= m.nextReplica {
			return nil, damaged("topic %s has replica %d on node %d", topic, id, on)
		}
		replicas = append(replicas, placement.Replica{ID: id, Member: on, Joins: r.GetJoins(), RecoveredIn: r.GetRecoveredIn()})
	}
	return replicas, nil
}

func (m *Machine) restoreApp(s *diskv1.StoredApp) error {
	if _, ok := m.epochs[s.GetName()]; ok || s.GetName() == "" {
		return damaged("application %q stands in it twice or has no name", s.GetName())
	}
	m.epochs[s.Name] = s.GetEpoch()
	if err := m.restoreProducers(s); err != nil || len(s.GetTasks())+len(s.GetHosting().GetHosts()) == 0 {
		return err
	}
	app := hostedApp(s.Name, s.Epoch, s.Hosting)
	for _, t := range s.Tasks {
		on := record.MemberID(t.GetMemberId())
		if m.table.Members[on] == nil && m.table.Removed[on] == nil || t.GetName() == "" || t.GetEpoch() > s.GetEpoch() {
			return damaged("application %s has task %q of epoch %d on node %d",
				s.Name, t.GetName(), t.GetEpoch(), on)
		}
		m.putTask(app, t, t.Epoch)
	}
	m.table.Apps[s.Name] = app
	return nil
}

func (m *Machine) restoreProducers(s *diskv1.StoredApp) error {
	if len(s.GetProducers()) == 0 {
		return nil
	}
	given := make(map[string]placement.TaskProducer, len(s.Producers))
	for _, p := range s.Producers {
		is := placement.TaskProducer{
			ID: record.ProducerID(p.GetProducerId()), Epoch: record.ProducerEpoch(p.GetEpoch()),
			Former: record.ProducerID(p.GetFormerId()),
		}
		_, twice := given[p.GetTask()]
		if twice || p.GetTask() == "" || is.ID <= 0 || is.ID >= m.table.NextProducer || is.Former < 0 ||
			is.Former >= is.ID || p.GetEpoch() < 0 || p.GetEpoch() >= int32(placement.RetiredEpoch) {
			return damaged("application %s has task %q with producer %d, %d before, and epoch %d",
				s.Name, p.GetTask(), is.ID, is.Former, p.GetEpoch())
		}
		given[p.Task] = is
	}
	m.producers[s.Name] = given
	return nil
}

func storedTopic(t *placement.Topic) *diskv1.StoredTopic {
	s := &diskv1.StoredTopic{
		Name: t.Name, TopicId: t.ID[:], Internal: t.Internal, Settings: storedSettings(t.Config.Overrides),
		Partitions: make([]*diskv1.StoredPartition, len(t.Partitions)), DefaultReplicas: t.DefaultReplicas,
		RestoreReplicas: int32(t.RestoreReplicas), Restoring: t.Restoring, GrownFrom: t.GrownFrom, Ends: storedEndsOfTopic(t.Ends),
		Mirror: storedMirror(t.Mirror),
	}
	for p, partition := range t.Partitions {
		s.Partitions[p] = &diskv1.StoredPartition{
			Replicas: storedReplicas(partition.Replicas), Next: storedReplicas(partition.Next),
			Pin: uint32(partition.Pin), Cancelled: partition.Cancelled,
		}
	}
	return s
}

func storedReplicas(replicas []placement.Replica) []*diskv1.StoredReplica {
	stored := make([]*diskv1.StoredReplica, len(replicas))
	for i, r := range replicas {
		stored[i] = &diskv1.StoredReplica{ReplicaId: uint64(r.ID), MemberId: uint64(r.Member), Joins: r.Joins, RecoveredIn: r.RecoveredIn}
	}
	return stored
}

// storedMember is a member as snapshots have it.
func storedMember(m *placement.Member) *diskv1.RegisterMember {
	return &diskv1.RegisterMember{
		MemberId: uint64(m.ID), Address: m.Address, Rack: m.Rack, Link: m.Link, Grpc: m.GRPC,
		MetadataReplicaId: uint64(m.Metadata), Start: m.Start, Life: m.Life, Newest: m.Newest,
		Away: m.Away, Directory: m.Directory, Listeners: m.Listeners, State: uint32(m.State), Successor: uint64(m.Successor),
		AwaySinceMs: m.AwaySinceMs, LeaderRate: m.LeaderRate, FollowerRate: m.FollowerRate,
	}
}

// reachable reports whether there is more to say of a member than of the only one of a cluster that nobody can join.
func reachable(m *placement.Member) bool {
	return *m != placement.Member{ID: m.ID, Address: m.Address, Rack: m.Rack}
}

// movable reports whether a topic has anything that only clusters of several members know.
func movable(t *placement.Topic) bool {
	return t.DefaultReplicas || slices.ContainsFunc(t.Partitions, func(p placement.Partition) bool {
		return len(p.Next) > 0 || slices.ContainsFunc(p.Replicas, func(r placement.Replica) bool { return r.Joins })
	})
}

// storedApp takes a nil app for an application that has no task any more.
func storedApp(
	name string, epoch uint64, app *placement.App, producers map[string]placement.TaskProducer,
) *diskv1.StoredApp {
	s := &diskv1.StoredApp{Name: name, Epoch: epoch}
	for _, task := range slices.Sorted(maps.Keys(producers)) {
		p := producers[task]
		s.Producers = append(s.Producers, &diskv1.StoredProducer{
			Task: task, ProducerId: int64(p.ID), Epoch: int32(p.Epoch), FormerId: int64(p.Former),
		})
	}
	if app == nil {
		return s
	}
	s.Hosting = storedHosting(app)
	for _, task := range slices.Sorted(maps.Keys(app.Tasks)) {
		s.Tasks = append(s.Tasks, storedTask(app, task))
	}
	return s
}

func damaged(format string, args ...any) error {
	return fault.New(fault.CorruptRecord, "metadata snapshot: "+format, args...).
		WithHint("replace a node of a cluster, or use millstream backup restore")
}

package meta

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/config"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Command is one change of the metadata, ready to be proposed. The zero Command is none.
type Command struct{ stored *diskv1.MetadataCommand }

// Frame encodes the command behind state.FrameRoom bytes of room, in a new buffer that the caller owns.
func (c Command) Frame() []byte {
	room := make([]byte, state.FrameRoom, 256)
	frame, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(room, c.stored)
	must(err == nil, "encode command: %v", err)
	return frame
}

// IsZero reports whether there is no command.
func (c Command) IsZero() bool { return c.stored == nil }

// NewReplicas returns how many replicas each node gets from the partitions that the command creates.
func (c Command) NewReplicas() map[record.MemberID]int {
	counts := map[record.MemberID]int{}
	for _, p := range slices.Concat(c.stored.GetCreateTopic().GetPartitions(), c.stored.GetCreatePartitions().GetAdded()) {
		for _, m := range p.Members {
			counts[record.MemberID(m)]++
		}
	}
	return counts
}

func initCluster(clusterID string, metadata record.ReplicaID) Command {
	return command(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_InitCluster{
		InitCluster: &diskv1.InitCluster{ClusterId: clusterID, MetadataReplicaId: uint64(metadata)},
	}})
}

func createTopic(name string, internal bool, settings map[string]string, plan [][]record.MemberID) Command {
	created := command(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_CreateTopic{
		CreateTopic: &diskv1.CreateTopic{
			Name: name, Internal: internal, Settings: storedSettings(settings), Partitions: storedPlan(plan),
		},
	}})
	created.stored.Version = max(created.stored.Version, versionOf(config.Stored(settings)))
	if name == config.TransactionsTopic {
		created.stored.Version = versionOfTransactions
	}
	if name == config.QueuesTopic || ofStreams(settings) {
		created.stored.Version = max(created.stored.Version, versionOfStreams)
	}
	return created
}

func deleteTopic(id record.TopicID) Command {
	return command(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_DeleteTopic{
		DeleteTopic: &diskv1.DeleteTopic{TopicId: id[:]},
	}})
}

func createPartitions(id record.TopicID, from int, plan [][]record.MemberID) Command {
	return command(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_CreatePartitions{
		CreatePartitions: &diskv1.CreatePartitions{TopicId: id[:], From: int32(from), Added: storedPlan(plan)},
	}})
}

func allocateProducers(from record.ProducerID, count int32) Command {
	return command(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_AllocateProducerIds{
		AllocateProducerIds: &diskv1.AllocateProducerIds{From: int64(from), Count: count},
	}})
}

func placeTasks(app string, tasks map[string]record.MemberID) Command {
	placed := &diskv1.PlaceTasks{App: app}
	for _, name := range slices.Sorted(maps.Keys(tasks)) {
		placed.Tasks = append(placed.Tasks, &diskv1.TaskOn{Task: name, MemberId: uint64(tasks[name])})
	}
	c := command(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_PlaceTasks{PlaceTasks: placed}})
	c.stored.Version = versionOfTaskProducers
	return c
}

func removeTasks(app string, tasks []string) Command {
	removed := &diskv1.RemoveTasks{App: app, Tasks: slices.Sorted(slices.Values(tasks))}
	return command(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_RemoveTasks{RemoveTasks: removed}})
}

func alterTopic(id record.TopicID, c config.Change) Command {
	altered := command(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_AlterTopic{
		AlterTopic: &diskv1.AlterTopic{
			TopicId: id[:], Replace: c.Replace, Set: storedSettings(c.Set), Deleted: c.Delete,
		},
	}})
	altered.stored.Version = versionOfAlterTopic
	altered.stored.Version = max(altered.stored.Version, versionOf(config.Stored(c.Set)))
	if ofStreams(c.Set) {
		altered.stored.Version = max(altered.stored.Version, versionOfStreams)
	}
	return altered
}

// versionOf is the oldest version that knows what these settings ask for.
func versionOf(t config.Topic) uint32 {
	switch {
	case t.Stream.NeedsPublishing():
		return versionOfProtection
	case t.Tiering != nil:
		return versionOfObjectStorage
	case ofMarkers(t):
		return versionOfMarkers
	case t.FlushMs > 0:
		return versionOfRelaxed
	case t.Compact:
		return versionOfCompaction
	}
	return versionOfMost
}

// ofStreams reports whether settings name a key that came with streams, whatever its value.
func ofStreams(settings map[string]string) bool {
	_, bound := settings[config.KeyStream]
	_, several := settings[config.KeyKeepPerKey]
	return bound || several
}

func ofMarkers(t config.Topic) bool { return t.Stream != nil && t.Stream.MarkerTTL > 0 }

// The oldest versions that know a command: what began with the format, and what came later. A build that does
// not know compaction must not take such a topic for one whose records go by age, and one that gives tasks no
// producers must not give their ids to others. One that has no class for relaxed topics must not look for their
// records elsewhere, and one without transactions must not show aborted records to readers of committed ones. One
// without streams must not compact away what a key keeps, nor the rows of queues without their machine. One without subject
// delete markers must not let records age out that are owed one.
const (
	versionOfMost          = 1
	versionOfAlterTopic    = 2
	versionOfCompaction    = 3
	versionOfTaskProducers = 4
	versionOfRelaxed       = 4
	versionOfSeveral       = 5  // what only clusters of several members have
	versionOfHosts         = 6  // applications that several members host
	versionOfTransactions  = 7  // their topic, which comes before the first marker in any log
	versionOfStreams       = 8  // the topic of queues, and the topic keys of streams
	versionOfMarkers       = 9  // a stream with subject delete markers
	versionOfErasure       = 10 // no command has it: a member says by it that its replicas carry out orders to erase
	versionOfAccess        = 11 // users, rules and quotas
	versionOfDefinitions   = 12 // what users define, such as statements of SQL
	versionOfRevisions     = 13 // no command has it: a member says by it that it compiles queries of SQL by their revision and settings
	versionOfOperations    = 14 // states of members, the balancer, pins, renewals, recoveries, named listeners
	versionOfPlans         = 15 // no command has it: a node says by it that it runs the stored plans of SQL's relational planner
	versionOfGroupKinds    = 16 // consumer groups of KIP-848, share groups and group settings
	versionOfObjectStorage = 17 // remote segments in partition logs, and the requests of backups
	versionOfWorkers       = 18 // applications of workers, calls of virtual actors, and commands for jobs
	versionOfHolds         = 19 // no command has it: a node says by it that it honours the hold of an upgrade
	versionOfProtection    = 20 // encrypted objects, partial backups and the record of losses
	versionOfMirrors       = 21 // mirrored topics, and the requests that copy their batches
	versionOfTables        = 22 // no command has it: a node says by it that it knows the pointers to Iceberg tables
)

func command(c *diskv1.MetadataCommand) Command {
	c.Version = versionOfMost
	return Command{c}
}

func storedSettings(settings map[string]string) []*diskv1.Setting {
	stored := make([]*diskv1.Setting, 0, len(settings))
	for _, k := range slices.Sorted(maps.Keys(settings)) {
		stored = append(stored, &diskv1.Setting{Key: k, Value: settings[k]})
	}
	return stored
}

func storedPlan(plan [][]record.MemberID) []*diskv1.PartitionMembers {
	stored := make([]*diskv1.PartitionMembers, len(plan))
	for p, members := range plan {
		stored[p] = &diskv1.PartitionMembers{Members: make([]uint64, len(members))}
		for i, m := range members {
			stored[p].Members[i] = uint64(m)
		}
	}
	return stored
}

// decode reads a command and checks its shape, so that whoever applies it need not. Errors:
// fault.CorruptRecord, fault.UnsupportedVersion for a command of a newer build.
func decode(payload []byte) (*diskv1.MetadataCommand, error) {
	c := new(diskv1.MetadataCommand)
	if err := proto.Unmarshal(payload, c); err != nil {
		return nil, fault.New(fault.CorruptRecord, "decode metadata command of %d bytes: %w", len(payload), err)
	}
	if c.Version > diskv1.MetadataCommandVersion {
		return nil, fault.New(fault.UnsupportedVersion, "metadata command version %d, this build reads up to %d",
			c.Version, diskv1.MetadataCommandVersion).
			WithHint("start a build that is not older than the data directory")
	}
	if c.Version == 0 || !wellFormed(c) || c.Version < versionOfSeveral && ofSeveral(c) ||
		c.Version < versionOfOperations && ofOperations(c) || c.Version < versionOfMirrors && ofMirrors(c) {
		return nil, fault.New(fault.CorruptRecord, "metadata command of version %d has no valid shape: %T",
			c.Version, c.Change)
	}
	return c, nil
}

func wellFormed(c *diskv1.MetadataCommand) bool {
	version := c.Version
	switch c := c.Change.(type) {
	case *diskv1.MetadataCommand_InitCluster:
		return c.InitCluster.GetClusterId() != "" && c.InitCluster.GetMetadataReplicaId() != 0
	case *diskv1.MetadataCommand_RegisterMember:
		return wellFormedMember(c.RegisterMember)
	case *diskv1.MetadataCommand_CreateTopic:
		return c.CreateTopic.GetName() != "" && wellFormedPlan(c.CreateTopic.GetPartitions()) && wellFormedEnds(c.CreateTopic.GetEnds()...) &&
			wellFormedMirror(c.CreateTopic.GetMirror())
	case *diskv1.MetadataCommand_DeleteTopic:
		return len(c.DeleteTopic.GetTopicId()) == len(record.TopicID{})
	case *diskv1.MetadataCommand_CreatePartitions:
		return wellFormedGrowth(c.CreatePartitions, version)
	case *diskv1.MetadataCommand_AlterTopic:
		return len(c.AlterTopic.GetTopicId()) == len(record.TopicID{}) && wellFormedChange(c.AlterTopic)
	case *diskv1.MetadataCommand_AllocateProducerIds:
		return c.AllocateProducerIds.GetFrom() >= 0 && c.AllocateProducerIds.GetCount() > 0
	case *diskv1.MetadataCommand_PlaceTasks:
		return c.PlaceTasks.GetApp() != "" && wellFormedTasks(c.PlaceTasks.GetTasks())
	case *diskv1.MetadataCommand_RemoveTasks:
		return c.RemoveTasks.GetApp() != ""
	case *diskv1.MetadataCommand_JoinMember:
		return c.JoinMember.GetDirectory() != 0 && c.JoinMember.GetLink() != ""
	case *diskv1.MetadataCommand_MarkMember:
		return c.MarkMember.GetMemberId() != 0
	case *diskv1.MetadataCommand_MoveReplicas:
		return len(c.MoveReplicas.GetTopicId()) == len(record.TopicID{}) && wellFormedMoves(c.MoveReplicas.GetMoves())
	case *diskv1.MetadataCommand_ReplicasMoved:
		return len(c.ReplicasMoved.GetTopicId()) == len(record.TopicID{}) && len(c.ReplicasMoved.GetReplicas()) > 0
	case *diskv1.MetadataCommand_ChangeApp:
		return version >= versionOfHosts && wellFormedApp(c.ChangeApp)
	case *diskv1.MetadataCommand_PauseApp:
		return version >= versionOfHosts && c.PauseApp.GetApp() != ""
	case *diskv1.MetadataCommand_ChangeAccess:
		_, ok := changeOf(c.ChangeAccess)
		return version >= versionOfAccess && ok
	case *diskv1.MetadataCommand_ChangeDefinitions:
		return version >= versionOfDefinitions && wellFormedDefinitions(c.ChangeDefinitions)
	case *diskv1.MetadataCommand_AlterSettings:
		return version >= versionOfGroupKinds && c.AlterSettings != nil
	case *diskv1.MetadataCommand_ChangeMirror:
		return wellFormedMirrorChange(c.ChangeMirror)
	default:
		return wellFormedOperation(c)
	}
}

func wellFormedPlan(plan []*diskv1.PartitionMembers) bool {
	for _, p := range plan {
		if len(p.GetMembers()) == 0 {
			return false
		}
	}
	return len(plan) > 0
}

// wellFormedChange says that no key stands in it twice.
func wellFormedChange(a *diskv1.AlterTopic) bool {
	keys := make(map[string]bool, len(a.GetSet())+len(a.GetDeleted()))
	for _, s := range a.GetSet() {
		keys[s.GetKey()] = true
	}
	for _, key := range a.GetDeleted() {
		keys[key] = true
	}
	return len(keys) == len(a.GetSet())+len(a.GetDeleted())
}

func wellFormedTasks(tasks []*diskv1.TaskOn) bool {
	for i, t := range tasks {
		if t.GetTask() == "" || i > 0 && tasks[i-1].GetTask() >= t.GetTask() {
			return false
		}
	}
	return len(tasks) > 0
}

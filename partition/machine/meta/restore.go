package meta

import (
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Refounding describes the new cluster that the metadata of a backup becomes.
type Refounding struct {
	ClusterID string
	// Links are the link addresses of the nodes, which get the ids and metadata replica ids 1, 2, 3 and so on. Without any there is
	// one standalone node.
	Links []string
	// Settings returns the overrides that a topic has in the new cluster.
	Settings func(*placement.Topic) (map[string]string, error)
	// Ends returns the recorded ends that are true of a topic's restored logs. Nil keeps none.
	Ends func(*placement.Topic) []placement.Ends
	// Body returns the body that a definition has in the new cluster.
	Body func(definition.Definition) ([]byte, error)
	// Withheld has the topics that get no logs and are marked as restoring, each with a definition to store for it.
	Withheld map[string]definition.Definition
	// Encrypts makes the new cluster encrypt its uploads, also if the original did not.
	Encrypts bool
	// Losses are recorded, unless the original was in a held upgrade.
	Losses []Loss
}

// Refound rewrites the state outside of any log: the caller stores its Snapshot as the start of a new log, at the table's Version.
// Topics keep their ids and are placed anew, and counters rise as in Recover. The result depends only on the state and on r.
// Errors: those of r's functions and placement.Assign, and fault.UnsupportedVersion if a held upgrade forbids encryption. The machine
// is then useless.
func (m *Machine) Refound(r Refounding) error {
	was := m.Table()
	t := m.editTopics()
	t.ClusterID, t.Version, t.Tiered = r.ClusterID, t.Version+idGap, false
	t.Members, t.Removed, m.nextMember = map[record.MemberID]*placement.Member{1: {ID: 1}}, nil, 0
	for i, link := range r.Links {
		id := record.MemberID(i + 1)
		t.Members[id] = &placement.Member{ID: id, Link: link, Metadata: record.ReplicaID(id), Newest: Newest}
	}
	if t.Balancer.Mode != placement.Paused {
		t.Balancer.Mode = placement.Balancing
	}
	m.raiseCounters()
	clear(t.Topics)
	clear(t.ByID)
	for _, topic := range was.TopicsByName() {
		_, withheld := r.Withheld[topic.Name]
		if topic.Restoring && !withheld {
			continue
		}
		settings, err := r.Settings(topic)
		if err != nil {
			return err
		}
		is := *topic
		is.Restoring, is.Ends = withheld, nil
		if r.Ends != nil && !withheld { // a withheld topic may be filled from another backup
			is.Ends = r.Ends(topic)
		}
		if withinHold(t, versionOfProtection) == nil { // the new replica ids show no growth
			is.GrownFrom = placement.EarlierCounts(topic.GrownFrom, topic.Partitions, was.NodesEver())
		}
		is.Config, is.DefaultReplicas = t.Config.Topic(is.Name, settings), topic.DefaultReplicas || !was.Joinable()
		if err := m.placeAnew(&is); err != nil {
			return fmt.Errorf("place topic %s: %w", is.Name, err)
		}
	}
	for _, member := range t.Members {
		member.Away = member.Link != "" // until it registers
	}
	t.Definitions = maps.Clone(was.Definitions)
	delete(t.Definitions, TableKind) // a backup has no files of tables, and those of the original stay its own
	for kind, all := range t.Definitions {
		t.Definitions[kind] = nil
		for _, d := range all {
			var err error
			if d.Body, err = r.Body(d); err != nil {
				return fmt.Errorf("restore %s %q: %w", d.Kind, d.Name, err)
			}
			t.Definitions[kind] = append(t.Definitions[kind], d)
		}
	}
	if err := m.defineRefounding(r); err != nil || withinHold(m.table, versionOfProtection) != nil {
		return err
	}
	return m.recordLosses(r.Losses)
}

// defineRefounding stores the definitions that the restore adds.
func (m *Machine) defineRefounding(r Refounding) error {
	var added []definition.Definition
	for _, topic := range slices.Sorted(maps.Keys(r.Withheld)) {
		added = append(added, r.Withheld[topic])
	}
	if r.Encrypts && !Encrypts(m.table) {
		if withinHold(m.table, versionOfProtection) != nil {
			return fault.New(fault.UnsupportedVersion, "the backup is from an upgrade that was held open, so its cluster cannot encrypt yet").
				WithHint("restore it without a key file, and give that to the nodes after millstream cluster upgrade finish")
		}
		added = append(added, BeginEncryption()[0].Definition)
	}
	if len(added) == 0 {
		return nil
	}
	c := &diskv1.ChangeDefinitions{Request: m.table.Version} // higher than in any earlier restore
	for _, d := range added {
		was, _ := m.table.Definition(d.Kind, d.Name)
		c.Changes = append(c.Changes, &diskv1.DefinitionChange{Definition: storedDefinition(d), Expect: was.Version})
	}
	return m.changeDefinitions(c)
}

// placeAnew adds a topic with as many of its replicas as fit. The others follow by placement.Raise when nodes join.
func (m *Machine) placeAnew(topic *placement.Topic) error {
	wanted := max(topic.Replicas(), topic.RestoreReplicas)
	if topic.Internal || topic.DefaultReplicas {
		wanted = max(wanted, placement.Defaults{}.ReplicasIn(m.table))
	}
	replicas := ReplicasThatFit(wanted, len(m.table.Members))
	plan, err := placement.Assign(m.table, placement.Wanted{Partitions: int32(len(topic.Partitions)), Replicas: int16(replicas)},
		placement.Defaults{})
	if err != nil {
		return err
	}
	topic.Partitions, topic.RestoreReplicas = m.placed(nil, storedPlan(plan), false), 0
	if replicas < wanted {
		topic.RestoreReplicas = wanted
	}
	m.putTopic(topic)
	return nil
}

// ReplicasThatFit is the replication factor of a restored topic in a cluster that may be smaller than its own was.
func ReplicasThatFit(wanted, nodes int) int {
	switch {
	case wanted <= nodes:
		return wanted
	case nodes >= 3:
		return 3
	}
	return 1
}

// finishRestore lets the replicas of a topic start. It is safe to retry.
func finishRestore(id record.TopicID) Command {
	return Command{&diskv1.MetadataCommand{Version: versionOfObjectStorage, Change: &diskv1.MetadataCommand_AlterTopic{
		AlterTopic: &diskv1.AlterTopic{TopicId: id[:], Restored: true},
	}}}
}

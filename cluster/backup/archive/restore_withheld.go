package archive

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
)

// A gap in a plain topic costs its records and no more. A gap in a changelog makes every later sum wrong, and nothing would notice.
// So the restore of a cluster withholds such a topic: it exists, but stays marked as restoring. Its readers and writers wait, and
// health names it, until the operator restores or deletes it. This file decides that, without I/O.

// TopicStateKind is the kind of the definitions that hold a TopicState under the topic's name.
const TopicStateKind = "restore"

// TopicState is what the metadata keeps about a topic that is marked as restoring. Its keys are a stored format.
type TopicState struct {
	Topic []byte `json:"topic"` // its id

	Withheld bool   `json:"withheld,omitempty"` // by the restore of the cluster
	Backup   string `json:"backup,omitempty"`   // whose restore has first withheld it
	Risk     string `json:"risk,omitempty"`     // of serving it
	OwnGaps  bool   `json:"own_gaps,omitempty"` // Risk is only from records that the topic itself lacks

	Plan    string            `json:"plan,omitempty"`    // what its logs are written from; empty before the first write
	NowMs   int64             `json:"now_ms,omitempty"`  // of Download
	Writers []record.MemberID `json:"writers,omitempty"` // the nodes that may have a part of a log
}

// riskExcluded is stored as a Risk, so its text must stay.
const riskExcluded = "it was excluded from the backup"

// NotInBackup reports whether a withheld topic can only be filled from another backup than its own.
func (s TopicState) NotInBackup() bool { return s.Risk == riskExcluded }

// Remedy says how to make a withheld topic serve.
func (s TopicState) Remedy(topic string) string {
	fill := "fill it with millstream backup restore --topic " + topic
	switch {
	case s.NotInBackup():
		return fill + " --allow-partial and the --id of a backup that has it, or delete it and create it again"
	case s.Risk != "":
		fill += " --allow-partial"
	}
	return fill + " --id " + s.Backup
}

// TopicStateOf returns the zero value unless the topic is marked as restoring and has a state. topic may be nil.
func TopicStateOf(t *placement.Table, topic *placement.Topic) (s TopicState) {
	if topic == nil || !topic.Restoring {
		return TopicState{}
	}
	if d, _ := t.Definition(TopicStateKind, topic.Name); Decode(d.Body, &s) != nil || !bytes.Equal(s.Topic, topic.ID[:]) {
		return TopicState{}
	}
	return s
}

// Refounding returns what the plan changes in the metadata, and notes the withheld topics.
func (p *Plan) Refounding() (meta.Refounding, error) {
	r := meta.Refounding{ClusterID: p.ClusterID, Encrypts: p.Encrypts, Withheld: map[string]definition.Definition{}}
	r.Losses, r.Ends = p.clusterLosses(), p.EndsOf
	r.Settings = func(topic *placement.Topic) (map[string]string, error) {
		if _, withheld := p.Withheld[topic.Name]; !withheld {
			return p.Of(topic)
		}
		quiet := Settings{Source: p.Source, Queues: p.Queues, HasObjectStore: p.HasObjectStore} // its own restore gives the notes
		quiet.Local = p.Local || !p.HasObjectStore
		return quiet.Of(topic)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Withheld)) {
		topic := p.Manifest.Table.Topics[name]
		s := TopicState{Topic: topic.ID[:], Withheld: true, Backup: p.Manifest.ID, Risk: p.Withheld[name]}
		others := p.missingByTopic()
		delete(others, name)
		s.OwnGaps = s.Risk != "" && p.risk(topic, others) == ""
		if earlier := TopicStateOf(p.Manifest.Table, topic); earlier.Withheld { // its readers have waited since, so that backup still fits
			s.Backup, s.Risk, s.OwnGaps = earlier.Backup, earlier.Risk, earlier.OwnGaps
		}
		body, err := Encode(s)
		if err != nil {
			return r, err
		}
		r.Withheld[name] = definition.Definition{Kind: TopicStateKind, Name: name, Body: body}
		p.Note("topic %s is withheld: %s; %s", name, cmp.Or(p.Withheld[name], "it is excluded"), s.Remedy(name))
	}
	if p.Encrypts && !meta.Encrypts(p.Manifest.Table) {
		p.Note("unlike the original, the new cluster encrypts its uploads: every node needs --object-store-key-file")
	}
	if len(p.Withheld) > 0 {
		p.Note("the readers and writers of a withheld topic wait until you fill or delete it; " +
			"for a changelog, reset its application or create its SQL query again instead")
	}
	return r, nil
}

// risk says what would be wrong if a topic were served without the missing records, or nothing.
func (p *Plan) risk(topic *placement.Topic, lacks map[string][]backup.Missing) string {
	own, changelog := lacks[topic.Name], strings.HasSuffix(topic.Name, "-changelog")
	switch {
	case topic.Internal:
		return ""
	case len(own) > 0 && own[0].Reason == backup.Excluded:
		return riskExcluded
	case slices.ContainsFunc(own, func(m backup.Missing) bool { return m.To < 0 }):
		return "a partition starts again at offset 0, so applications that have read it must be reset"
	case len(own) > 0 && (changelog || topic.Config.Compact):
		return "keys may have old values or none, and so may the state that is built from them"
	case changelog && p.mayLackOffsets(topic.Name, lacks[config.OffsetsTopic]):
		return "committed offsets of its application may be lost, so that records would count twice"
	case p.mayLackRows(topic, lacks[config.QueuesTopic]):
		return "state of its stream or queues may be lost, so that acknowledged and deleted messages may return, and others be skipped"
	}
	for _, name := range p.Offsets[topic.Name].before(own) {
		if OfTasks(p.Offsets[topic.Name][name]) {
			return fmt.Sprintf("application %s has not processed the missing records", name)
		}
	}
	if len(own) > 0 && len(p.Offsets[topic.Name]) == 0 && strings.HasSuffix(topic.Name, "-repartition") {
		return "its application may not have processed the missing records"
	}
	return ""
}

// OfTasks reports whether offsets belong to the tasks of an application, and so to its state.
func OfTasks(offsets []group.Committed) bool {
	return slices.ContainsFunc(offsets, func(c group.Committed) bool { return c.Generation != group.NoGeneration })
}

// before lists the groups that have not read past all the missing records of a topic.
func (o GroupOffsets) before(missing []backup.Missing) (groups []string) {
	for _, name := range slices.Sorted(maps.Keys(o)) {
		next := map[int]int64{}
		for _, c := range o[name] {
			next[int(c.Partition)] = int64(c.Offset)
		}
		if slices.ContainsFunc(missing, func(m backup.Missing) bool { return m.To < 0 || next[m.Partition] < m.To }) {
			groups = append(groups, name)
		}
	}
	return groups
}

// mayLackOffsets tries each way to read the name as APPLICATION-STORE-changelog, since the group itself may be lost.
func (p *Plan) mayLackOffsets(changelog string, lost []backup.Missing) bool {
	partitions := int32(len(p.Manifest.Topics[config.OffsetsTopic]))
	for i, c := range strings.TrimSuffix(changelog, "-changelog") {
		if c == '-' && len(lost) > 0 && inPartition(lost, group.PartitionOf(changelog[:i], partitions)) {
			return true
		}
	}
	return false
}

func (p *Plan) mayLackRows(topic *placement.Topic, lost []backup.Missing) bool {
	for n := range topic.Partitions {
		tp := PartitionOf(topic, n)
		if inPartition(lost, queuestate.PartitionOf(tp, config.QueuesPartitions)) &&
			(topic.Config.Stream != nil || len(p.Queues.Query(queuestate.Load{Stream: tp}).(queuestate.Loaded).Rows) > 0) {
			return true
		}
	}
	return false
}

func inPartition(missing []backup.Missing, n record.Partition) bool {
	return slices.ContainsFunc(missing, func(m backup.Missing) bool { return m.Partition == int(n) })
}

// noteLosses names what goes on without the missing records.
func (p *Plan) noteLosses(lacks map[string][]backup.Missing) {
	for _, topic := range slices.Sorted(maps.Keys(lacks)) {
		switch _, withheld := p.Withheld[topic]; {
		case withheld:
		case topic == config.OffsetsTopic:
			p.Note("committed offsets are lost: groups, sinks and applications may repeat records, or start as new ones do; check them")
		case topic == config.QueuesTopic:
			p.Note("state of queues is lost: queues and share groups may be gone, repeat messages or skip them; create them again")
		default:
			for _, name := range p.Offsets[topic].before(lacks[topic]) {
				p.Note("group %s has not read all missing records of topic %s, and skips them", name, topic)
			}
			if p.expiresByTimestamp(p.Manifest.Table.Topics[topic]) {
				p.Note("the stream or the queues of topic %s skip its missing records", topic)
			}
		}
	}
	if len(lacks) > 0 && p.Manifest.Table.Topics[config.TransactionsTopic] != nil {
		p.Note("if a transaction wrote any of the missing records, it is not whole: its other records are restored")
	}
	if p.archived {
		p.Note("archived records are not lost: retrieve their objects, as with aws s3api restore-object, and restore their topics again")
	}
}

package meta

// The metadata of mirrored topics.
//
// A promotion must end at an exact cut, although tasks may be frozen and the tables of leaders may lag. So the logs decide. Each copy
// carries the topic's placement.Mirror.Epoch, and a promotion has three steps:
//
//	epoch 0   each partition commits a fence at epoch 1, which rejects all later copies, and returns its end
//	          Promote{Epoch: 0, Cut: those ends} is applied here
//	          nodes that have the new table accept producers
//
// So every local record follows a fence, and no copy does. If the promotion is interrupted, Resume raises the epoch to 1. Copies then
// pass the fences, the late Promote of epoch 0 is rejected, and the next promotion fences at epoch 2.

import (
	"maps"
	"math"
	"slices"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// snapshotOfMirrors is the version of a snapshot with a topic that a mirror has created. From it on, a field says Table.Tiered.
const snapshotOfMirrors = 17

// maxMirrorEpoch leaves room for the fence above it.
const maxMirrorEpoch = math.MaxInt16 - 1

// MirrorChange changes the placement.Mirror of a topic. At most one of Firsts, Resume and Promote is set.
type MirrorChange struct {
	Epoch   record.ProducerEpoch               // that Resume and Promote have seen
	Firsts  map[record.Partition]record.Offset `json:",omitempty"` // a partition keeps the one that it has
	Resume  bool                               `json:",omitempty"` // give up the promotion of Epoch
	Promote *placement.Promotion               `json:",omitempty"` // of a promoted topic only Reverse changes; with a Cut, never to false
}

// KnowMirrors rejects a mirror while a node has a build that would let clients write to its topics. Error: fault.UnsupportedVersion.
func KnowMirrors(t *placement.Table) error {
	return know(t, versionOfMirrors, "mirrors work when every node has a build that knows them")
}

// KnowStreamCopies rejects mirrors of NATS and archives of streams while a node has a build without stream.Align and stream.Progress.
// Error: fault.UnsupportedVersion.
func KnowStreamCopies(t *placement.Table) error {
	return know(t, versionOfTables, "streams can be mirrored from NATS, backed up and restored when every node has a build that knows how")
}

// ReadOnly is the error for a client that would change a mirrored topic. The message has the remedy, because some protocols drop hints.
func ReadOnly(t *placement.Topic) error {
	if t.Mirror.Mirror == placement.StreamRestore {
		return fault.New(fault.PolicyViolation, "topic %s is read-only while a NATS client restores it", t.Name).
			WithHint("wait for the end of the restore")
	}
	return fault.New(fault.PolicyViolation, "topic %s is read-only: mirror %s copies it until `millstream mirror promote %s %s`",
		t.Name, t.Mirror.Mirror, t.Mirror.Mirror, t.Name).WithHint("make the change in the other cluster, or promote the topic")
}

// NotMirrored is the error for a mirror that would change a promoted or an ordinary topic. Its code is fault.InvalidTopic.
func NotMirrored(topic string) error {
	return fault.New(fault.InvalidTopic, "topic %s is not mirrored", topic)
}

// mirroredReplicas is the Wanted.Replicas of a new mirrored topic, and whether that is to rise when nodes join.
func mirroredReplicas(t *placement.Table, there int16) (_ int16, rises bool) {
	if there < 1 {
		return -1, false
	}
	n := placement.NearestReplicas(t, int(there))
	return int16(n), n == 1 && there > 1
}

// findMirrored resolves the topic of a mirror's request.
func findMirrored(t *placement.Table, id record.TopicID) (*placement.Topic, error) {
	topic, err := Find(t, TopicRef{ID: id})
	if err == nil && !topic.Mirrored() {
		err = NotMirrored(topic.Name)
	}
	return topic, err
}

// checkWriter rejects a client's request for a mirrored topic, and a mirror's request for any other.
func checkWriter(t *placement.Table, topic *placement.Topic, asMirror record.TopicID) error {
	if asMirror.IsZero() {
		if topic.Mirrored() {
			return ReadOnly(topic)
		}
		return nil
	}
	_, err := findMirrored(t, asMirror)
	return err
}

// changesCopiedSetting reports whether two sets of overrides differ in a key that a mirror keeps in step.
func changesCopiedSetting(before, after map[string]string) bool {
	copied := func(overrides map[string]string) map[string]string {
		overrides = maps.Clone(overrides)
		maps.DeleteFunc(overrides, func(key, _ string) bool { return config.IsLocal(key) })
		return overrides
	}
	return !maps.Equal(copied(before), copied(after))
}

func changeMirror(t *placement.Table, id record.TopicID, r MirrorChange) (Command, error) {
	topic, err := Find(t, TopicRef{ID: id})
	if err != nil {
		return Command{}, err
	}
	if topic.Mirror == nil {
		return Command{}, NotMirrored(topic.Name)
	}
	c := &diskv1.ChangeMirror{TopicId: id[:], Epoch: int32(r.Epoch), Resume: r.Resume, Promotion: storedPromotion(r.Promote)}
	for _, p := range slices.Sorted(maps.Keys(r.Firsts)) {
		c.Firsts = append(c.Firsts, &diskv1.FirstOffset{Partition: int32(p), Offset: int64(r.Firsts[p])})
	}
	if !wellFormedMirrorChange(c) {
		return Command{}, fault.New(fault.InvalidRequest, "the change of mirrored topic %s is malformed", topic.Name)
	}
	return Command{&diskv1.MetadataCommand{Version: versionOfMirrors, Change: &diskv1.MetadataCommand_ChangeMirror{ChangeMirror: c}}}, nil
}

func (m *Machine) changeMirror(c *diskv1.ChangeMirror) error {
	topic, err := m.topic(c.TopicId)
	if err != nil {
		return err
	}
	if topic.Mirror == nil || !topic.Mirrored() && c.Promotion == nil {
		return NotMirrored(topic.Name)
	}
	is := *topic.Mirror
	isCurrent := c.Epoch == int32(is.Epoch)
	switch {
	case is.Promotion != nil:
		promotion := *is.Promotion
		wasOvertaken := len(c.Promotion.Cut) > 0 // its proposer knew of no promotion, so it cannot mean to end the way back
		promotion.Reverse = c.Promotion.Reverse || wasOvertaken && promotion.Reverse
		is.Promotion = &promotion
	case c.Promotion != nil && (!isCurrent || len(c.Promotion.Cut) != len(topic.Partitions)):
		return fault.New(fault.ConditionFailed, "the mirror has changed topic %s during its promotion", topic.Name).WithHint("promote it again")
	case c.Promotion != nil:
		is.Promotion = promotionOf(c.Promotion)
	case c.Resume && !isCurrent: // a retry
		return nil
	case c.Resume && is.Epoch == maxMirrorEpoch:
		return fault.New(fault.PolicyViolation, "%d promotions of topic %s were given up", is.Epoch, topic.Name).
			WithHint("promote it with --force, or delete it so that the mirror copies it again")
	case c.Resume:
		is.Epoch++
	default:
		is.Firsts = withFirsts(topic, c.Firsts)
	}
	changed := *topic
	changed.Mirror = &is
	m.putTopic(&changed)
	return nil
}

// withFirsts never raises a first offset: a deposed task may not know that records have been copied below its own.
func withFirsts(t *placement.Topic, added []*diskv1.FirstOffset) []record.Offset {
	firsts := make([]record.Offset, len(t.Partitions))
	copy(firsts, t.Mirror.Firsts)
	for _, f := range added {
		if int(f.Partition) < len(firsts) && firsts[f.Partition] == 0 {
			firsts[f.Partition] = record.Offset(f.Offset)
		}
	}
	return firsts
}

func wellFormedMirrorChange(c *diskv1.ChangeMirror) bool {
	intents := 0
	for _, has := range []bool{len(c.GetFirsts()) > 0, c.GetResume(), c.GetPromotion() != nil} {
		if has {
			intents++
		}
	}
	isNegative := func(f *diskv1.FirstOffset) bool { return f.GetPartition() < 0 || f.GetOffset() < 0 }
	return intents == 1 && len(c.GetTopicId()) == len(record.TopicID{}) && !slices.ContainsFunc(c.GetFirsts(), isNegative)
}

// wellFormedMirror accepts nil.
func wellFormedMirror(s *diskv1.StoredMirror) bool {
	return s == nil || s.Name != "" && len(s.TopicId) == len(record.TopicID{}) && s.Epoch >= 0 && s.Epoch <= maxMirrorEpoch
}

// ofMirrors reports whether a command has a field that came with mirrors.
func ofMirrors(c *diskv1.MetadataCommand) bool {
	return c.GetChangeMirror() != nil || c.GetCreateTopic().GetMirror() != nil || c.GetCreatePartitions().GetByMirror() ||
		c.GetAlterTopic().GetByMirror()
}

func storedMirror(m *placement.Mirror) *diskv1.StoredMirror {
	if m == nil {
		return nil
	}
	return &diskv1.StoredMirror{
		Name: m.Mirror, ClusterId: []byte(m.Cluster), TopicId: m.Topic[:], Epoch: int32(m.Epoch), Firsts: convertOffsets[int64](m.Firsts),
		Promotion: storedPromotion(m.Promotion),
	}
}

func mirrorOf(s *diskv1.StoredMirror) *placement.Mirror {
	if s == nil {
		return nil
	}
	m := &placement.Mirror{
		Origin: placement.Origin{Mirror: s.Name, Cluster: string(s.ClusterId), Topic: record.TopicID(s.TopicId)},
		Epoch:  record.ProducerEpoch(s.Epoch), Promotion: promotionOf(s.Promotion),
	}
	if len(s.Firsts) > 0 {
		m.Firsts = convertOffsets[record.Offset](s.Firsts)
	}
	return m
}

func storedPromotion(p *placement.Promotion) *diskv1.Promotion {
	if p == nil {
		return nil
	}
	return &diskv1.Promotion{TimeMs: p.TimeMs, Cut: convertOffsets[int64](p.Cut), Forced: p.Forced, Reverse: p.Reverse}
}

func promotionOf(s *diskv1.Promotion) *placement.Promotion {
	if s == nil {
		return nil
	}
	return &placement.Promotion{TimeMs: s.TimeMs, Cut: convertOffsets[record.Offset](s.Cut), Forced: s.Forced, Reverse: s.Reverse}
}

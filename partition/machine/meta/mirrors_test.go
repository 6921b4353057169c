package meta

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var testOrigin = placement.Origin{Mirror: "old", Cluster: "k", Topic: record.TopicID{7}}

// mirroredTopic is a machine with the mirrored topic t of two partitions.
type mirroredTopic struct {
	*Machine
	id      record.TopicID
	applied []Command
}

func newMirroredTopic(t *testing.T) *mirroredTopic {
	m, _ := replay([]state.Entry{entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", ""))})
	mt := &mirroredTopic{Machine: m}
	n := NewTopic{Name: "t", Origin: testOrigin, Wanted: placement.Wanted{Partitions: 2, Replicas: 3}}
	planned, err := Policy{}.CreateTopic(m.Table(), n)
	if err := mt.do(planned.Command, err); err != nil {
		t.Fatal(err)
	}
	mt.id = mt.topic().ID
	return mt
}

func (m *mirroredTopic) topic() *placement.Topic { return m.Table().Topics["t"] }

func (m *mirroredTopic) do(c Command, err error) error {
	if err != nil || c.IsZero() {
		return err
	}
	m.applied = append(m.applied, c)
	return m.Apply(entry(m.Table().Version+1, c))
}

func (m *mirroredTopic) change(c MirrorChange) error {
	return m.do(Policy{}.AlterTopic(m.Table(), TopicChange{Topic: "t", AsMirror: m.id, Mirror: &c}))
}

func (m *mirroredTopic) set(as record.TopicID, key, value string) (Command, error) {
	return Policy{}.AlterTopic(m.Table(), TopicChange{Topic: "t", AsMirror: as, Ops: []config.Op{{Key: key, Verb: config.Set, Value: &value}}})
}

func (m *mirroredTopic) grow(as record.TopicID, count int32) (Command, error) {
	return Policy{}.CreatePartitions(m.Table(), MorePartitions{Topic: "t", AsMirror: as, Count: count})
}

func promotionAt(epoch record.ProducerEpoch, cut ...record.Offset) MirrorChange {
	return MirrorChange{Epoch: epoch, Promote: &placement.Promotion{TimeMs: 9, Cut: cut, Forced: true}}
}

func wantFault(t *testing.T, what string, err error, code fault.Code) {
	t.Helper()
	if fault.CodeOf(err) != code {
		t.Errorf("%s: %v, want %v", what, err, code)
	}
}

// Goal: only its mirror shapes a mirrored topic, and only clients a promoted one. Method: both ask before and after the promotion, and
// commands of the mirror that were planned before it are applied after it.
func TestWhoChangesMirroredTopic(t *testing.T) {
	m, client := newMirroredTopic(t), record.TopicID{}
	err := m.do(m.grow(client, 3))
	wantFault(t, "a client adds partitions", err, fault.PolicyViolation)
	if !strings.Contains(fmt.Sprint(err), "millstream mirror promote old t") {
		t.Errorf("no remedy in %v", err)
	}
	wantFault(t, "a client shortens retention", m.do(m.set(client, config.KeyRetentionMs, "1")), fault.PolicyViolation)
	wantFault(t, "a client sets local retention", m.do(m.set(client, config.KeyLocalRetention, "1000")), fault.None)
	wantFault(t, "the mirror sets retention", m.do(m.set(m.id, config.KeyRetentionMs, "5")), fault.None)
	wantFault(t, "a client resets all", m.do(Policy{}.AlterTopic(m.Table(), TopicChange{Topic: "t", Replace: true})), fault.PolicyViolation)
	wantFault(t, "the mirror adds partitions", m.do(m.grow(m.id, 3)), fault.None)
	wantFault(t, "the mirror of an earlier topic", m.do(m.grow(record.TopicID{1}, 4)), fault.UnknownTopicID)

	lateGrowth, _ := m.grow(m.id, 4)
	lateSetting, _ := m.set(m.id, config.KeyRetentionMs, "6")
	wantFault(t, "the promotion", m.change(promotionAt(0, 1, 2, 3)), fault.None)
	wantFault(t, "a late growth", m.do(lateGrowth, nil), fault.InvalidTopic)
	wantFault(t, "a late setting", m.do(lateSetting, nil), fault.InvalidTopic)
	wantFault(t, "the mirror asks", m.do(Policy{}.AlterTopic(m.Table(), TopicChange{Topic: "t", AsMirror: m.id})), fault.InvalidTopic)
	wantFault(t, "a client adds partitions then", m.do(m.grow(client, 4)), fault.None)
	wantFault(t, "a client sets retention then", m.do(m.set(client, config.KeyRetentionMs, "1")), fault.None)
}

// Goal: a promotion needs the fences of its epoch in every partition, and happens once. Method: outdated ones, and repeated ones.
func TestPromotion(t *testing.T) {
	m := newMirroredTopic(t)
	wantFault(t, "a cut that lacks a partition", m.change(promotionAt(0, 1)), fault.ConditionFailed)
	for range 2 {
		wantFault(t, "giving up", m.change(MirrorChange{Resume: true}), fault.None)
	}
	wantFault(t, "the promotion that was given up", m.change(promotionAt(0, 1, 2)), fault.ConditionFailed)
	if !m.topic().Mirrored() || m.topic().Mirror.Epoch != 1 {
		t.Fatalf("%+v", m.topic().Mirror)
	}
	wantFault(t, "the next one", m.change(promotionAt(1, 3, 4)), fault.None)
	wantFault(t, "giving that up", m.change(MirrorChange{Epoch: 1, Resume: true}), fault.InvalidTopic)
	for _, c := range []struct {
		what        string
		cut         []record.Offset
		asked, want bool
	}{
		{"a simultaneous promotion with a way back", []record.Offset{8, 8}, true, true},
		{"one without", []record.Offset{8, 8}, false, true},
		{"ending the way back", nil, false, false},
		{"beginning it", nil, true, true},
	} {
		err := m.change(MirrorChange{Promote: &placement.Promotion{TimeMs: 10, Cut: c.cut, Reverse: c.asked}})
		want := &placement.Promotion{TimeMs: 9, Cut: []record.Offset{3, 4}, Forced: true, Reverse: c.want}
		if got := m.topic().Mirror.Promotion; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", c.what, got, err)
		}
	}
}

// Goal: mirrors keep their stored bytes, and a snapshot keeps all of a mirror and whether topics were tiered. Method: compare with the
// sample, and restore.
func TestStoredMirrors(t *testing.T) {
	m := newMirroredTopic(t)
	err := errors.Join(
		m.change(MirrorChange{Firsts: map[record.Partition]record.Offset{1: 1 << 40}}),
		m.change(MirrorChange{Firsts: map[record.Partition]record.Offset{1: 1 << 41, 2: 1}}),
		m.change(MirrorChange{Resume: true}), m.do(m.grow(m.id, 3)), m.do(m.set(m.id, config.KeyRetentionMs, "5")),
		m.change(promotionAt(1, 5, 1<<41, 0)))
	if err != nil || fmt.Sprint(m.topic().Firsts()) != fmt.Sprint([]int64{0, 1 << 40}) {
		t.Fatal(m.topic().Firsts(), err)
	}
	var lines []string
	for _, c := range m.applied {
		if c.stored.Version != versionOfMirrors {
			t.Errorf("an earlier build reads %v", c.stored)
		}
		lines = append(lines, hex.EncodeToString(c.Frame()[state.FrameRoom:]))
	}
	got := strings.Join(append(lines, hex.EncodeToString(m.Snapshot())), "\n") + "\n"
	if sample, err := os.ReadFile("../../../tests/stored/testdata/mirror-metadata-1.txt"); string(sample) != got {
		t.Errorf("the sample differs (%v) from\n%s", err, got)
	}
	for _, tiered := range []bool{false, true} {
		m.edit().Tiered = tiered
		restored, snapshot := New(), new(diskv1.MetadataSnapshot)
		err := errors.Join(restored.Restore(m.Snapshot()), proto.Unmarshal(m.Snapshot(), snapshot))
		if err != nil || snapshot.Version != snapshotOfMirrors || restored.Table().Tiered != tiered ||
			!reflect.DeepEqual(restored.Table().Topics["t"].Mirror, m.topic().Mirror) {
			t.Errorf("version %d, tiered %v: %v", snapshot.Version, restored.Table().Tiered, err)
		}
	}
}

// Goal: no mirrored topic exists beside a node of 0.3.0, or during a held upgrade. Method: the gate and the command, on both tables.
func TestMirrorsWaitForUpgrade(t *testing.T) {
	create := newMirroredTopic(t).applied[0]
	members := func(newest uint32) map[record.MemberID]*placement.Member {
		return map[record.MemberID]*placement.Member{1: {ID: 1, Newest: Newest}, 2: {ID: 2, Newest: newest}}
	}
	for table, code := range map[*placement.Table]fault.Code{
		{Members: members(BeforeHolds)}: fault.UnsupportedVersion, {Members: members(Newest), HeldAt: BeforeHolds}: fault.UnsupportedVersion,
		{Members: members(Newest)}: fault.None,
	} {
		wantFault(t, "the gate", KnowMirrors(table), code)
		wantFault(t, "the command", Readable(table, create), code)
	}
}

// Goal: a copy has as many replicas as its original if the cluster can run them, never two, and one only for want of nodes. Method: a
// table of both counts.
func TestMirroredReplicas(t *testing.T) {
	for _, c := range []struct{ nodes, there, want int }{{1, 3, 1}, {2, 2, 1}, {3, 1, 1}, {3, 2, 3}, {3, 5, 3}, {5, 4, 4}, {3, 0, 3}} {
		table := &placement.Table{Members: map[record.MemberID]*placement.Member{}}
		for id := range record.MemberID(c.nodes) {
			table.Members[id+1] = &placement.Member{ID: id + 1, Link: "l", Newest: Newest}
		}
		n := NewTopic{Name: "t", Origin: testOrigin, Wanted: placement.Wanted{Partitions: 1, Replicas: int16(c.there)}}
		planned, err := Policy{}.CreateTopic(table, n)
		rises := c.there == 0 || c.want == 1 && c.there > 1
		if err != nil || int(planned.Replicas) != c.want || planned.stored.GetCreateTopic().GetDefaultReplicas() != rises {
			t.Errorf("%+v: %v, %v", c, planned.stored, err)
		}
	}
}

package archive

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/cluster/backup"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// manifestOf has one topic "t" with one partition, whose replica has that id.
func manifestOf(t testing.TB, replica record.ReplicaID, l Log) *Manifest {
	snapshot, err := proto.Marshal(&diskv1.MetadataSnapshot{
		Version: 1, ClusterId: "c", NextReplicaId: uint64(replica) + 1, Members: []*diskv1.RegisterMember{{MemberId: 1}},
		Topics: []*diskv1.StoredTopic{{
			Name: "t", TopicId: make([]byte, 16),
			Partitions: []*diskv1.StoredPartition{{Replicas: []*diskv1.StoredReplica{{ReplicaId: uint64(replica), MemberId: 1}}}},
		}},
	})
	check(t, err)
	table, err := TableOf(snapshot)
	check(t, err)
	return &Manifest{ID: NewID(time.Now()), Time: time.Now().UTC(), Metadata: snapshot, Table: table, Topics: map[string][]Log{"t": {l}}}
}

func sampleLog() Log {
	return Log{
		Start: 2, End: 9, Epochs: []Epoch{{1, 0}, {3, 4}}, Commit: []record.ProducerID{5},
		Segments: []Segment{{From: 0, To: 4, Size: 1, Tiered: true}, {From: 4, To: 9, Size: 1}},
	}
}

// Goal: a manifest decodes to what was encoded, and no damage passes. Method: each truncation, a seeded bit of each byte, a newer
// version, and logs that have a valid checksum but cannot be.
func TestManifestDamage(t *testing.T) {
	m, random := manifestOf(t, 1, sampleLog()), rand.New(rand.NewPCG(1, 1))
	object, err := Encode(m)
	check(t, err)
	if got, err := DecodeManifest(object); err != nil || !reflect.DeepEqual(got, m) {
		t.Fatalf("decoded %+v, %v", got, err)
	}
	for i := range object {
		flipped := slices.Clone(object)
		flipped[i] ^= 1 << random.IntN(8)
		for _, damaged := range [][]byte{flipped, object[:i]} {
			if _, err := DecodeManifest(damaged); err == nil {
				t.Fatalf("damage at byte %d passes", i)
			}
		}
	}
	if _, err := DecodeManifest([]byte("millstream-backup 9\n")); !errors.Is(err, fault.UnsupportedVersion) {
		t.Errorf("a newer version: %v", err)
	}
	for name, change := range map[string]func(*Log){
		"no start": func(l *Log) { l.Segments = l.Segments[1:] }, "no end": func(l *Log) { l.End++ },
		"overlap": func(l *Log) { l.Segments[1].From-- }, "no epoch": func(l *Log) { l.Epochs = nil },
	} {
		l := sampleLog()
		if change(&l); manifestOf(t, 1, l).validate() == nil {
			t.Errorf("%s passes", name)
		}
	}
}

// Goal: no manifest makes the decoder panic, and all keys of a valid one are segments' keys. Method: fuzzing, also under a valid
// checksum.
func FuzzManifest(f *testing.F) {
	seed, err := json.Marshal(manifestOf(f, 1, sampleLog()))
	check(f, err)
	f.Add(seed)
	f.Add(append([]byte(`{"missing":[{"topic":"t","to":2,"reason":"damaged"}],`), seed[1:]...))
	f.Fuzz(func(t *testing.T, body []byte) {
		_, _ = DecodeManifest(body)
		object, _ := Encode(json.RawMessage(body))
		m, err := DecodeManifest(object)
		if err != nil {
			return
		}
		for _, ref := range m.Refs() {
			if _, _, ok := parseSegment(objectstore.Object{Key: ref.Key}); !ok {
				t.Errorf("key %q", ref.Key)
			}
		}
	})
}

// Goal: nodes that would write different logs cannot have one cluster id. Method: change one input at a time.
func TestClusterID(t *testing.T) {
	m, o := &Manifest{ID: "a"}, backup.RestoreOptions{Nodes: []string{"a:1", "b:1"}}
	id := m.NewClusterID(o, "", time.UnixMilli(12345))
	if ms, ok := m.RestoredAt(id, o, ""); !ok || ms != 12345 || id == m.NewClusterID(o, "", time.UnixMilli(12345)) {
		t.Errorf("%s has the time %d, %t", id, ms, ok)
	}
	_, otherBackup := (&Manifest{ID: "b"}).RestoredAt(id, o, "")
	slices.Reverse(o.Nodes)
	if _, otherOrder := m.RestoredAt(id, o, ""); otherBackup || otherOrder {
		t.Errorf("it fits another backup: %t, another order of nodes: %t", otherBackup, otherOrder)
	}
}

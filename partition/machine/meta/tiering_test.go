package meta

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: no earlier build meets a tiered log, even after the topic is gone, and a change that was planned on an older table cannot
// turn tiering off. Method: the versions of the command and of a restored snapshot; a cluster with an older node.
func TestTieringVersions(t *testing.T) {
	on := map[string]string{config.KeyRemoteStorage: "true"}
	m, create := New(), createTopic("t", false, on, [][]record.MemberID{{1}})
	for _, c := range []Command{initCluster("c", 1), registerMember(1, "", ""), create} {
		if err := m.apply(c.stored, 1); err != nil {
			t.Fatal(err)
		}
	}
	id := m.table.Topics["t"].ID
	if create.stored.Version != versionOfObjectStorage || alterTopic(id, config.Change{Set: on}).stored.Version != versionOfObjectStorage {
		t.Error("an earlier build reads the commands")
	}
	if err := m.apply(alterTopic(id, config.Change{Replace: true}).stored, 2); !errors.Is(err, fault.InvalidConfig) {
		t.Errorf("replacing all settings: %v", err)
	}
	restored, snapshot := New(), new(diskv1.MetadataSnapshot)
	err := errors.Join(m.apply(deleteTopic(id).stored, 3), restored.Restore(m.Snapshot()), proto.Unmarshal(restored.Snapshot(), snapshot))
	if err != nil || snapshot.Version != snapshotOfTiering {
		t.Errorf("snapshot version %d, %v", snapshot.Version, err)
	}
	mixed := &placement.Table{Members: map[record.MemberID]*placement.Member{1: {ID: 1, Newest: Newest}, 2: {ID: 2, Newest: versionOfPlans}}}
	if err := (Policy{}).checkTiering(mixed, config.Default(), config.Stored(on)); !errors.Is(err, fault.UnsupportedVersion) {
		t.Errorf("during an upgrade: %v", err)
	}
}

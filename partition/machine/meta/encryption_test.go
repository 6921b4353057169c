package meta

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: encryption waits for an upgrade, and then leaves versions that 0.3.0 rejects. Method: its command, and both kinds of snapshot.
func TestEncryptionClosesTheWayBack(t *testing.T) {
	free := afterChanges().Table()
	for _, early := range []*placement.Table{afterChanges(holdAt(BeforeHolds)).Table(), withBuilds(free, Newest, BeforeHolds)} {
		if _, err := policy.ChangeDefinitions(early, 9, BeginEncryption()); !errors.Is(err, fault.UnsupportedVersion) {
			t.Errorf("during an upgrade: %v", err)
		}
	}
	if c, err := policy.ChangeDefinitions(free, 9, BeginEncryption()); err != nil || c.stored.Version <= BeforeHolds {
		t.Errorf("the command is %v: %v", c.stored, err)
	}
	for _, tiered := range []bool{false, true} {
		m, restored := afterChanges(func(*placement.Table) []definition.Change { return BeginEncryption() }), New()
		m.table.Tiered = tiered
		var s diskv1.MetadataSnapshot
		err := errors.Join(proto.Unmarshal(m.Snapshot(), &s), restored.Restore(m.Snapshot()))
		if err != nil || s.Version <= snapshotOfTiering || !Encrypts(restored.Table()) || restored.Table().Tiered != tiered {
			t.Errorf("tiered %t: version %d restores %+v: %v", tiered, s.Version, restored.Table(), err)
		}
	}
}

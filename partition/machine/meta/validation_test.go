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

// Goal: schema id validation waits for an upgrade, and then leaves versions that 0.3.0 rejects. Method: a new and an altered topic
// under a hold, beside an older node, and afterwards; both kinds of snapshot. The control is a topic without the setting.
func TestValidationClosesTheWayBack(t *testing.T) {
	withTopic := func(m *Machine) *Machine {
		if err := m.apply(createTopic("plain", false, nil, [][]record.MemberID{{1}}).stored, 10); err != nil {
			t.Fatal(err)
		}
		return m
	}
	on := new("true")
	for name, plan := range map[string]func(*placement.Table) (Command, error){
		"create": create(NewTopic{Name: "t", Wanted: wanted(1), Settings: map[string]*string{config.KeyValueValidation: on}}),
		"alter": func(table *placement.Table) (Command, error) {
			return policy.AlterTopic(table, TopicChange{Topic: "plain", Ops: []config.Op{{Key: config.KeyKeyValidation, Value: on}}})
		},
	} {
		held, free := withTopic(afterChanges(holdAt(BeforeHolds))).Table(), withTopic(afterChanges()).Table()
		for _, early := range []*placement.Table{held, withBuilds(free, Newest, BeforeHolds)} {
			if _, err := plan(early); !errors.Is(err, fault.UnsupportedVersion) {
				t.Errorf("%s during an upgrade: %v", name, err)
			}
		}
		for _, tiered := range []bool{false, true} {
			m, restored := withTopic(afterChanges()), New()
			m.table.Tiered = tiered
			c, err := plan(m.Table())
			if err != nil || c.stored.Version <= BeforeHolds {
				t.Fatalf("%s: the command is %v: %v", name, c.stored, err)
			}
			var before, after diskv1.MetadataSnapshot
			err = errors.Join(proto.Unmarshal(m.Snapshot(), &before), m.apply(c.stored, 11))
			err = errors.Join(err, proto.Unmarshal(m.Snapshot(), &after), restored.Restore(m.Snapshot()))
			if err != nil || before.Version > snapshotOfTiering || after.Version <= snapshotOfTiering {
				t.Errorf("%s, tiered %t: snapshots of the versions %d and %d: %v", name, tiered, before.Version, after.Version, err)
			}
			if table := restored.Table(); table.Tiered != tiered || validationSnapshot(table) != after.Version {
				t.Errorf("%s, tiered %t: restored %+v", name, tiered, table)
			}
		}
	}
}

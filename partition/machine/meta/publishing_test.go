package meta

import (
	"errors"
	"testing"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func createStream(name, settings string) func(*placement.Table) (Command, error) {
	value := `{"subjects":["` + name + `.>"],` + settings + `}`
	return create(NewTopic{Name: name, Wanted: wanted(1), Settings: map[string]*string{config.KeyStream: &value}})
}

// Goal: each stream setting that 0.3.0 lacks waits for an upgrade, and then leaves versions that 0.3.0 rejects. Method: a new and an
// altered topic under a hold, beside an older node, and afterwards. The control is a stream without them.
func TestPublishingWaitsForAllNodes(t *testing.T) {
	withTopic := func(m *Machine) *Machine {
		must(m.apply(createTopic("plain", false, nil, [][]record.MemberID{{1}}).stored, 10) == nil, "no topic")
		return m
	}
	for settings, isNew := range map[string]bool{
		`"allow_atomic":true`: true, `"allow_batched":true`: true, `"allow_counter":true`: true, `"first_sequence":2`: true,
		`"allow_schedules":true,"allow_rollup":true`: true, `"transform":{"destination":"t.>"}`: true,
		`"republish":{"destination":"r.>"}`: true, `"sources":[{"name":"o"}]`: true, `"allow_ttl":true`: false,
	} {
		alter := func(table *placement.Table) (Command, error) {
			value := `{"subjects":["s.>"],` + settings + `}`
			return policy.AlterTopic(table, TopicChange{Topic: "plain", Ops: []config.Op{{Key: config.KeyStream, Value: &value}}})
		}
		for _, plan := range []func(*placement.Table) (Command, error){createStream("s", settings), alter} {
			held, m := withTopic(afterChanges(holdAt(BeforeHolds))), withTopic(afterChanges())
			for _, early := range []*placement.Table{held.Table(), withBuilds(m.Table(), Newest, BeforeHolds)} {
				if _, err := plan(early); errors.Is(err, fault.UnsupportedVersion) != isNew {
					t.Errorf("%s during an upgrade: %v", settings, err)
				}
			}
			c, err := plan(m.Table())
			if err != nil || m.apply(c.stored, 11) != nil {
				t.Fatalf("%s: %v", settings, err)
			}
			if (c.stored.Version > BeforeHolds) != isNew || (validationSnapshot(m.Table()) > snapshotOfTiering) != isNew {
				t.Errorf("%s: the versions are %d and %d", settings, c.stored.Version, validationSnapshot(m.Table()))
			}
		}
	}
}

// Goal: a stream whose log is older than its rollups is marked, once every node knows the mark. Method: updates of a plain topic under a
// hold and afterwards, and of a stream that was created with rollups.
func TestLateRollupsAreMarked(t *testing.T) {
	plain := create(NewTopic{Name: "s", Wanted: wanted(1)})
	for _, c := range []struct {
		m      *Machine
		create func(*placement.Table) (Command, error)
		marked bool
	}{
		{afterChanges(), plain, true}, {afterChanges(), createStream("s", `"max_records":1`), true},
		{afterChanges(holdAt(BeforeHolds)), plain, false}, {afterChanges(), createStream("s", `"allow_rollup":true`), false},
	} {
		command, err := c.create(c.m.Table())
		if err != nil || c.m.apply(command.stored, 11) != nil {
			t.Fatal(err)
		}
		for _, more := range []string{"", `,"max_records":2`} {
			ops := []config.Op{{Key: config.KeyStream, Value: new(`{"subjects":["s.>"],"allow_rollup":true` + more + `}`)}}
			if command, err = policy.AlterTopic(c.m.Table(), TopicChange{Topic: "s", Ops: ops}); err != nil || c.m.apply(command.stored, 12) != nil {
				t.Fatal(err)
			}
			if s := c.m.Table().Topics["s"].Config.Stream; s.LateRollups != c.marked || (command.stored.Version > BeforeHolds) != c.marked {
				t.Errorf("%+v at version %d, want the mark: %t", s, command.stored.Version, c.marked)
			}
		}
	}
}

// Goal: no stream waits in vain for republished messages, and compaction never meets schedules. Method: both orders of creation; a
// compacted topic.
func TestPublishingConflicts(t *testing.T) {
	sender, receiver := createStream("a", `"republish":{"destination":"b.>"}`), createStream("b", `"max_records":1`)
	for _, order := range [][2]func(*placement.Table) (Command, error){{sender, receiver}, {receiver, sender}} {
		m := afterChanges()
		c, err := order[0](m.Table())
		if err != nil || m.apply(c.stored, 11) != nil {
			t.Fatal(err)
		}
		if _, err := order[1](m.Table()); !errors.Is(err, fault.SubjectsOverlap) {
			t.Errorf("the second stream: %v", err)
		}
	}
	_, err := create(NewTopic{Name: "s", Wanted: wanted(1), Settings: map[string]*string{
		config.KeyStream: new(`{"subjects":["s"],"allow_schedules":true,"allow_rollup":true}`), config.KeyCleanupPolicy: new("compact"),
	}})(afterChanges().Table())
	if !errors.Is(err, fault.InvalidConfig) {
		t.Errorf("schedules in a compacted topic: %v", err)
	}
}

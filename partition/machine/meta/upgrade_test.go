package meta

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// withBuilds is a copy of a table whose nodes, numbered from 1, report these versions.
func withBuilds(t *placement.Table, versions ...uint32) *placement.Table {
	with := *t
	with.Members = map[record.MemberID]*placement.Member{}
	for i, version := range versions {
		id := record.MemberID(i + 1)
		with.Members[id] = &placement.Member{ID: id, Link: "somewhere:1", Newest: version}
	}
	return &with
}

// afterChanges is a standalone node that has applied each of the changes in turn, planned from its table at that time.
func afterChanges(plans ...func(*placement.Table) []definition.Change) *Machine {
	log := []state.Entry{entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", ""))}
	m, _ := replay(log)
	for i, plan := range plans {
		log = append(log, entry(uint64(i+3), defining(uint64(i+1), plan(m.Table())...)))
		m, _ = replay(log)
	}
	return m
}

func holdAt(version uint32) func(*placement.Table) []definition.Change {
	return storing(fmt.Sprintf(`{"format":%d}`, version))
}

// storing plans a first hold with any body. One below 0.3.0 stands for a later upgrade, in which features wait.
func storing(body string) func(*placement.Table) []definition.Change {
	return func(*placement.Table) []definition.Change {
		return []definition.Change{{Definition: definition.Definition{Kind: upgradeKind, Name: holdName, Body: []byte(body)}}}
	}
}

func ofVersion(version uint32) Command { return Command{&diskv1.MetadataCommand{Version: version}} }

// Goal: a hold rejects exactly the versions above its own, on one node and on three, also after a snapshot, and says how to end it.
// Method: every version against a hold at every version. The control is the same cluster after the finish.
func TestHoldRejectsNewerFormats(t *testing.T) {
	for held := uint32(versionOfDefinitions); held <= Newest; held++ {
		restored := New()
		if err := restored.Restore(afterChanges(holdAt(held)).Snapshot()); err != nil {
			t.Fatal(err)
		}
		alone, finished := afterChanges(holdAt(held)).Table(), afterChanges(holdAt(held), FinishUpgrade).Table()
		for version := uint32(versionOfTransactions); version <= Newest; version++ {
			for _, table := range []*placement.Table{alone, restored.Table(), withBuilds(alone, Newest, Newest, Newest)} {
				for _, err := range []error{Readable(table, ofVersion(version)), know(table, version, "it works later")} {
					explained := fault.CodeOf(err) == fault.UnsupportedVersion && strings.Contains(err.Error(), "cluster upgrade finish")
					if version <= held && err != nil || version > held && !explained {
						t.Errorf("version %d, held at %d on %d nodes: %v", version, held, len(table.Members), err)
					}
				}
			}
			if err := Readable(withBuilds(finished, Newest, Newest, Newest), ofVersion(version)); err != nil {
				t.Errorf("version %d after the finish: %v", version, err)
			}
		}
	}
}

// Goal: a hold pins the oldest build that counts, and repeating it never raises it. Method: plan against tables of several builds.
func TestHoldPinsTheOldestBuild(t *testing.T) {
	free, held := afterChanges().Table(), afterChanges(holdAt(BeforeHolds)).Table()
	leaving := withBuilds(free, Newest, Newest, BeforeHolds)
	leaving.Members[3].Away, leaving.Members[3].State = true, placement.StateLeaving
	for name, tt := range map[string]struct {
		table *placement.Table
		want  string // the body
	}{
		"one node is upgraded":    {withBuilds(free, Newest, BeforeHolds, BeforeHolds), `{"format":18}`},
		"from 0.2.0":              {withBuilds(free, Newest, versionOfDefinitions, Newest), `{"format":18}`},
		"held, and all upgraded":  {withBuilds(held, Newest, Newest, Newest), `{"format":18}`},
		"held, and standalone":    {held, `{"format":18}`},
		"held, and an older node": {withBuilds(afterChanges(holdAt(Newest)).Table(), Newest, BeforeHolds), `{"format":18}`},
		"an old node is given up": {leaving, string(HoldUpgrade(free, Newest)[0].Body)},
	} {
		if got := string(HoldUpgrade(tt.table, Newest)[0].Body); got != tt.want {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
	holdAgain := func(t *placement.Table) []definition.Change { return HoldUpgrade(t, Newest) }
	if got := afterChanges(FinishUpgrade, holdAt(BeforeHolds), holdAgain).Table().HeldAt; got != BeforeHolds {
		t.Errorf("a finish without a hold, and two holds: held at %d", got)
	}
}

// Goal: a hold whose body a later build has extended, or that is unreadable, still holds. Method: store such bodies.
func TestStrangeHoldStillHolds(t *testing.T) {
	for body, want := range map[string]uint32{`{"format":12,"later":true}`: 12, `{"format":0}`: BeforeHolds, "": BeforeHolds} {
		if got := afterChanges(storing(body)).Table().HeldAt; got != want {
			t.Errorf("%q holds at %d, want %d", body, got, want)
		}
	}
}

// Goal: while the upgrade is held, a node of the earlier release can join, as the replacement of a lost one. Method: ask to join a
// cluster of this build with a hold. The control has none.
func TestEarlierReleaseJoinsHeldCluster(t *testing.T) {
	for table, want := range map[*placement.Table]fault.Code{
		afterChanges(holdAt(BeforeHolds)).Table(): fault.None, afterChanges().Table(): fault.UnsupportedVersion,
	} {
		if _, err := policy.JoinMember(withBuilds(table, Newest, Newest), 7, "new:1", BeforeHolds); fault.CodeOf(err) != want {
			t.Errorf("held at %d: %v", table.HeldAt, err)
		}
	}
}

// Goal: the status names the nodes and the features that an upgrade waits for, so every version needs a name. Method: tables of an
// upgrade from 0.2.0.
func TestUpgradeNamesWhatWaits(t *testing.T) {
	var all []string
	for version := uint32(versionOfDefinitions + 1); version <= Newest; version++ {
		if name, ok := features[version]; !ok {
			t.Errorf("version %d is not in features: say what waits for it", version)
		} else if name != "" {
			all = append(all, name)
		}
	}
	free, held := afterChanges().Table(), afterChanges(holdAt(versionOfDefinitions)).Table()
	for name, tt := range map[string]struct {
		table *placement.Table
		want  Upgrade
	}{
		"standalone": {free, Upgrade{}},
		"finished":   {withBuilds(free, Newest, Newest), Upgrade{}},
		"mixed":      {withBuilds(free, Newest, versionOfDefinitions), Upgrade{Behind: []record.MemberID{2}, Waiting: all}},
		"too late":   {afterChanges(holdAt(Newest)).Table(), Upgrade{HeldAt: FormatName(Newest), ForNext: true}},
		"held":       {withBuilds(held, Newest, Newest), Upgrade{HeldAt: "0.2.0", Waiting: all}},
	} {
		got := UpgradeOf(tt.table)
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
}

// Goal: a recovery by this build leaves a cluster of 0.3.0 one that can be held at 0.3.0. Method: recover such a node, and plan a hold.
func TestRecoveryKeepsTheWayBack(t *testing.T) {
	node := placement.Member{ID: 1, Link: "a:1", Metadata: 1, Start: 1, Newest: BeforeHolds}
	m, _ := replay([]state.Entry{entry(1, initCluster("c", 1)), entry(2, registerReachable(node))})
	m.Recover(Recovery{ClusterID: "d", Index: 100, Members: []record.MemberID{1}})
	if got := string(HoldUpgrade(m.Table(), Newest)[0].Body); got != `{"format":18}` {
		t.Errorf("the hold is %s", got)
	}
}

// Goal: a hold that the last node's upgrade may have overtaken is raised, and no other; until then it is not shown as a way back.
// Method: a first hold and a lowered one, with the builds that are there when it is stored.
func TestHoldThatMayBeLate(t *testing.T) {
	for _, before := range []*placement.Table{afterChanges().Table(), afterChanges(holdAt(Newest)).Table()} {
		begun := BeginHold(withBuilds(before, Newest, BeforeHolds))
		stored := afterChanges(storing(string(begun[0].Body))).Table()
		for _, oldest := range []uint32{BeforeHolds, Newest} { // when the hold is there: in time, and overtaken
			after := withBuilds(stored, Newest, oldest)
			if got := ConfirmHold(after); len(got) != 1 || string(got[0].Body) != fmt.Sprintf(`{"format":%d}`, oldest) {
				t.Errorf("with a node at %d: %v", oldest, got)
			}
			if got := UpgradeOf(after).HeldAt; got != FormatName(oldest) || after.HeldAt != BeforeHolds {
				t.Errorf("with a node at %d, an unconfirmed hold is shown at %s", oldest, got)
			}
			if got := ConfirmTimelyHold(after); (got != nil) != (oldest == BeforeHolds) {
				t.Errorf("with a node at %d, a start stores %v", oldest, got)
			}
			if again := BeginHold(after); string(again[0].Body) != string(begun[0].Body) {
				t.Errorf("with a node at %d, a retry stores %s", oldest, again[0].Body)
			}
		}
	}
	if got := ConfirmHold(withBuilds(afterChanges(holdAt(BeforeHolds)).Table(), Newest, Newest)); got != nil {
		t.Errorf("a confirmed hold is changed: %v", got)
	}
	if got := UpgradeOf(afterChanges(holdAt(Newest + 1)).Table()); got.HeldAt != "" {
		t.Errorf("a hold above every build is shown: %+v", got)
	}
}

package meta

import (
	"strconv"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// planSetting sets one key, or deletes it if the value is empty.
func planSetting(t *placement.Table, group, key, value string) (Command, error) {
	op := config.Op{Key: key, Value: &value}
	if value == "" {
		op.Verb = config.Delete
	}
	return policy.AlterSettings(t, SettingsChange{Group: group, Ops: []config.Op{op}})
}

func (c *cluster) set(group, key, value string) {
	c.t.Helper()
	command, err := planSetting(c.m.Table(), group, key, value)
	if err != nil {
		c.t.Fatal(err)
	}
	c.apply(command)
}

// Goal: a default reaches old and new topics without a value of their own, except those that would lose data by it, and their
// replicas are reconfigured. Method: one topic of each sort, also after a snapshot and after the default is deleted.
func TestTopicsInheritDefaults(t *testing.T) {
	c, plan := newCluster(t, 3), [][]record.MemberID{{1}}
	for name, own := range map[string]map[string]string{
		"old": nil, "own": {config.KeyRetentionMs: "7"}, "__audit": nil, "app-s-changelog": nil, "app-r-repartition": nil,
		"stream": {config.KeyStream: `{"subjects":["a.>"]}`},
	} {
		c.apply(createTopic(name, false, own, plan))
	}
	before := c.m.Table()
	c.set("", "log.retention.ms", "5000")
	if n := len(placement.Diff(before, c.m.Table(), 1).Reconfigure); n != 2 || before.Topics["old"].Config.RetentionMs != config.KeepAll {
		t.Errorf("%d replicas are reconfigured, and the earlier table has %+v", n, before.Topics["old"].Config)
	}
	c.set("", "min.insync.replicas", "3")
	c.apply(createTopic("new", false, nil, plan))
	for name, want := range map[string][2]int64{
		"old": {5000, 3}, "new": {5000, 3}, "own": {7, 3}, "__audit": {-1, 1}, "app-s-changelog": {-1, 3}, "app-r-repartition": {-1, 3},
		"stream": {-1, 3},
	} {
		if got := c.m.Table().Topics[name].Config; [2]int64{got.RetentionMs, int64(got.MinInsync)} != want {
			t.Errorf("%s: %+v, want %v", name, got, want)
		}
	}
	c.sameAfterRestore(snapshotOfSettings)
	if c.set("", "log.retention.ms", ""); c.m.Table().Topics["new"].Config.RetentionMs != config.KeepAll {
		t.Error("a deleted default still applies")
	}
}

// Goal: defaults and the settings of topics and groups cannot contradict each other. Method: either side changes last.
func TestConflictsWithDefaults(t *testing.T) {
	c := newCluster(t, 3)
	c.apply(createTopic("t", false, map[string]string{config.KeyFlushPolicy: "interval"}, [][]record.MemberID{{1}}))
	c.set("g", config.KeyShareSession, "6000")
	c.set("", "log.cleaner.max.compaction.lag.ms", "10")
	table, tooLong := c.m.Table(), "11"
	_, compacts := planSetting(table, "", "log.cleanup.policy", "compact")
	_, slow := planSetting(table, "", "group.share.heartbeat.interval.ms", "7000")
	_, altered := policy.AlterTopic(table, TopicChange{Topic: "t", Ops: []config.Op{{Key: config.KeyMinCompactionLag, Value: &tooLong}}})
	_, created := policy.CreateTopic(table, NewTopic{Name: "u", Settings: map[string]*string{config.KeyMinCompactionLag: &tooLong}})
	for i, err := range []error{compacts, slow, altered, created} {
		if fault.CodeOf(err) != fault.InvalidConfig {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

// Goal: group settings lie over the defaults, survive a snapshot, and leave earlier tables and other groups alone. Method: two groups.
func TestGroupSettingsAreStored(t *testing.T) {
	c := newCluster(t, 3)
	c.set("g", config.KeyShareDeliveryLimit, "3")
	before := c.m.Table()
	if c.set("other", config.KeyShareDeliveryLimit, "4"); c.m.Table().GroupConfig("g") != before.GroupConfig("g") {
		t.Error("the settings of another group replace those of g")
	}
	c.set("", "group.share.delivery.count.limit", "9")
	c.set("", "group.share.record.lock.duration.ms", "2000")
	c.set("other", config.KeyShareDeliveryLimit, "")
	for name, limit := range map[string]int{"g": 3, "other": 9} {
		if s := c.m.Table().GroupConfig(name).Share; s.DeliveryLimit != limit || s.LockDuration != 2*time.Second {
			t.Errorf("%s: %+v", name, s)
		}
	}
	if len(c.m.Table().Groups) != 1 || len(before.Groups) != 1 || before.GroupConfig("g").Share.LockDuration != 30*time.Second {
		t.Errorf("now %v, before %v", c.m.Table().Groups, before.Groups)
	}
	c.sameAfterRestore(snapshotOfSettings)
}

// Goal: the number of groups with settings is bounded, also for concurrent requests. Method: plan all against the empty table.
func TestGroupSettingsAreBounded(t *testing.T) {
	c := newCluster(t, 1)
	empty := c.m.Table()
	for n := range config.MaxConfiguredGroups + 1 {
		command, _ := planSetting(empty, strconv.Itoa(n), config.KeyShareRenew, "false")
		if err := c.m.Apply(entry(1, command)); (err != nil) != (n == config.MaxConfiguredGroups) {
			t.Fatalf("group %d: %v", n, err)
		}
	}
	if _, err := planSetting(c.m.Table(), "more", config.KeyShareRenew, "false"); fault.CodeOf(err) != fault.PolicyViolation {
		t.Errorf("one more: %v", err)
	}
	c.set("0", config.KeyShareRenew, "true")
	c.set("0", config.KeyShareRenew, "")
	c.set("more", config.KeyShareRenew, "false")
}

// Goal: nothing is written that a node cannot read. Method: a group id that is not UTF-8, then a node with the previous build.
func TestSettingsWaitForAllNodes(t *testing.T) {
	c := newCluster(t, 3)
	if _, err := planSetting(c.m.Table(), "\xff", config.KeyShareRenew, "false"); fault.CodeOf(err) != fault.InvalidRequest {
		t.Errorf("invalid UTF-8: %v", err)
	}
	old := *c.m.Table().Members[3]
	old.Start, old.Newest = old.Start+1, versionOfPlans
	c.apply(registerReachable(old))
	for group, key := range map[string]string{"g": config.KeyShareLockDuration, "": "log.retention.ms"} {
		if _, err := planSetting(c.m.Table(), group, key, "5000"); fault.CodeOf(err) != fault.UnsupportedVersion {
			t.Errorf("%s: %v", key, err)
		}
	}
}

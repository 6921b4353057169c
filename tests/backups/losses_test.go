//go:build integration

package backups

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// wantLossWarnings expects one warning for each text, in order.
func wantLossWarnings(t *testing.T, m *cluster.Member, texts ...string) {
	t.Helper()
	s, err := m.Client().ClusterState(within(t))
	check(t, err)
	var says []string
	for _, c := range s.Checks {
		if c.Name == "loss" {
			says = append(says, c.Says)
		}
	}
	if !slices.EqualFunc(says, texts, strings.Contains) {
		t.Fatalf("health says %q, want %q", says, texts)
	}
}

// Goal: health warns of every gap that a restore has accepted, also after a restart, until the command line acknowledges it. Method: a
// plain topic, a compacted one, the offsets and the queues are damaged; the cluster is restored, and then single topics.
func TestLossesOfRestores(t *testing.T) {
	t.Parallel()
	ctx, l, partial := within(t), newLocation(), backup.Source{AllowPartial: true}
	c := l.config()
	m := start(t, c, 1)[0]
	for topic, policy := range map[string]string{"clicks": "delete", "prices": "compact"} {
		createTopic(t, m.KafkaAddr(), topic, 1, "cleanup.policy="+policy)
		produce(t, m.KafkaAddr(), topic, 0, "a=first", "b=second", "c=third")
	}
	commitOffset(t, m, "reader", "clicks", 1)
	check(t, fillStream(t, m, "a", "b", "c").DeleteMsg(ctx, 2))
	backUp(t, m)
	l.damageText(t, l.segmentKeys(t, "clicks")[0], "second")
	l.damageText(t, l.segmentKeys(t, "prices")[0], "second")
	for _, key := range slices.Concat(l.segmentKeys(t, config.OffsetsTopic), l.segmentKeys(t, config.QueuesTopic)) {
		check(t, l.Delete(ctx, key))
	}
	c.DataDir, c.GRPC = t.TempDir(), "127.0.0.1:0"
	_, err := l.backups.Restore(ctx, backup.RestoreOptions{Source: partial, DataDir: c.DataDir})
	check(t, err)
	m = start(t, c, 1)[0]
	args := func(line string) []string { return strings.Fields("cluster " + line + " --addr " + m.GRPCAddr()) }
	wantLossWarnings(t, m, "committed offsets may be old", "queues and share groups", "clicks/0: offsets 1 to 1 were given up (backup restore")
	for line, text := range map[string]string{
		"health": "cluster losses --acknowledge 1003", "losses --acknowledge 7": "no loss 7", "losses --acknowledge x": "number of a loss",
	} {
		wantFailure(t, command(t, seaweedfs.S3{}, args(line)...), text)
	}
	t.Log(run(t, seaweedfs.S3{}, args("losses --acknowledge 1001 --acknowledge 1003")...))
	for _, o := range []backup.TopicOptions{{Source: partial, Topic: "prices"}, {Source: partial, Topic: "clicks", As: "copy", Groups: true}} {
		_, err = m.RestoreTopic(ctx, o)
		check(t, err)
	}
	check(t, m.Close())
	m = start(t, c, 1)[0]
	wantLossWarnings(t, m, "queues", "deleted keys may be back", "copy/0", "backup's "+config.OffsetsTopic, "backup's "+config.QueuesTopic)
	var listed []client.Loss
	check(t, json.Unmarshal([]byte(run(t, seaweedfs.S3{}, args("losses --acknowledge all --output json")...)), &listed))
	if len(listed) != 7 || !listed[6].Acknowledged {
		t.Errorf("the losses are %+v", listed)
	}
	wantLossWarnings(t, m)
}

// Goal: a withheld changelog that is deleted leaves a warning, unless its application is reset or a restore replaces it. Method: one
// changelog for each way, of applications that do not run.
func TestLossOfWithheldChangelog(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	c := l.config()
	m := start(t, c, 1)[0]
	for _, app := range []string{"deleted", "reset", "replaced"} {
		createTopic(t, m.KafkaAddr(), app+"-sums-changelog", 1, "retention.ms=3600000")
	}
	createTopic(t, m.KafkaAddr(), "deleted-keys-repartition", 1)
	backUp(t, m)
	c.DataDir = t.TempDir()
	_, err := l.backups.Restore(ctx, backup.RestoreOptions{DataDir: c.DataDir, Exclude: []string{"*-changelog"}})
	check(t, err)
	m = start(t, c, 1)[0]
	_, err = m.Client().ReviewLosses(ctx, 1001) // too early to count
	check(t, err)
	wantLossWarnings(t, m)
	check(t, m.Client().DeleteTopic(ctx, "deleted-sums-changelog"))
	_, err = m.ResetApp(ctx, "reset", true)
	check(t, err)
	_, err = m.RestoreTopic(ctx, backup.TopicOptions{Source: backup.Source{NoExpiry: true}, Topic: "replaced-sums-changelog"})
	check(t, err)
	wantLossWarnings(t, m, "deleted-sums-changelog: offsets from 0 on were given up (deleted while withheld")
	_, err = m.ResetApp(ctx, "deleted", true)
	check(t, err)
	wantLossWarnings(t, m)
}

// Goal: a topic that a restore takes back in time has a loss, and a copy has only those in its backup. Method: a complete backup is
// restored under both names; then a backup with that loss.
func TestLossOfRestoredTopic(t *testing.T) {
	t.Parallel()
	ctx, m := within(t), start(t, newLocation().config(), 1)[0]
	restore := func(as string, warnings ...string) {
		t.Helper()
		_, err := m.RestoreTopic(ctx, backup.TopicOptions{Topic: "hooks", As: as})
		check(t, err)
		wantLossWarnings(t, m, warnings...)
	}
	createTopic(t, m.KafkaAddr(), "hooks", 1)
	produce(t, m.KafkaAddr(), "hooks", 0, "a=first", "b=second")
	backUp(t, m)
	check(t, m.Client().DeleteTopic(ctx, "hooks"))
	restore("copy")
	restore("hooks", "hooks/0: offsets from 2 on")
	backUp(t, m)
	restore("later", "hooks/0", "later/0: offsets from 2 on")
}

// Goal: no prune deletes the last backup with records that were given up, until their loss is acknowledged. Method: a topic goes back to
// an earlier backup, and new backups follow.
func TestPruneKeepsBackupBeforeLoss(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	m := start(t, l.config(), 1)[0]
	createTopic(t, m.KafkaAddr(), "log", 1)
	produce(t, m.KafkaAddr(), "log", 0, "a=kept")
	early := backUp(t, m)
	produce(t, m.KafkaAddr(), "log", 0, "b=given up")
	whole := backUp(t, m)
	check(t, m.Client().DeleteTopic(ctx, "log"))
	backUp(t, m) // the last one before the loss, but without the topic
	_, err := m.RestoreTopic(ctx, backup.TopicOptions{Source: backup.Source{ID: early.ID}, Topic: "log"})
	check(t, err)
	backUpAndPrune := func() {
		backUp(t, m)
		_, err := l.backups.Prune(ctx, backup.PruneOptions{Retention: backup.Retention{Keep: 1}})
		check(t, err)
	}
	backUpAndPrune()
	if backUpAndPrune(); !l.hasBackup(whole.ID) || l.hasBackup(early.ID) {
		t.Fatalf("before the acknowledgement, the location has %q", l.Keys())
	}
	losses, err := m.Client().ReviewLosses(ctx)
	check(t, err)
	_, err = m.Client().ReviewLosses(ctx, losses[0].Number)
	check(t, err)
	if backUpAndPrune(); l.hasBackup(whole.ID) {
		t.Error("the backup outlasts the acknowledgement")
	}
}

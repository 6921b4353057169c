//go:build integration

package backups

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

func awaitHealthText(t *testing.T, m *cluster.Member, text string, want bool) {
	t.Helper()
	clustertest.Await(t, "a change of health about "+text, func() bool {
		_, body := request(t, http.DefaultClient, http.MethodGet, "http://"+m.HTTPAddr()+"/api/v1/cluster", "")
		return strings.Contains(body, text) == want
	})
}

func wantLacking(t *testing.T, made backup.Summary, want ...backup.Missing) {
	t.Helper()
	if made.Partial == nil || !slices.Equal(made.Partial.Missing, want) {
		t.Fatalf("the backup lacks %v, want %v", made.Partial, want)
	}
}

// Goal: backups go on without a partition whose only node is down, say so, and displace no complete one. Method: three nodes with a
// schedule that keeps one backup.
func TestBackupWithoutAPartition(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	c := l.config()
	c.Backup.Interval, c.Backup.Retention.Keep, c.Backup.AllowPartial = 2*time.Second, 1, true
	c.Backup.Exclude = []string{"logs-*"}
	nodes := start(t, c, 3)
	admin := kadm.NewClient(dial(t, nodes[0].KafkaAddr()))
	_, err := admin.CreateTopic(ctx, 1, 1, nil, "single")
	check(t, err)
	produce(t, nodes[0].KafkaAddr(), "single", 0, "a=1")
	backUp(t, nodes[0])
	createTopic(t, nodes[0].KafkaAddr(), "logs-1", 1)
	produce(t, nodes[0].KafkaAddr(), "logs-1", 0, "a=1", "b=2")
	excluded := backup.Missing{Topic: "logs-1", To: 2, Reason: backup.Excluded}
	wantLacking(t, backUp(t, nodes[0]), excluded)

	topics, err := admin.ListTopics(ctx, "single")
	check(t, err)
	at := slices.IndexFunc(nodes, func(m *cluster.Member) bool { return int32(m.ID()) == topics["single"].Partitions[0].Replicas[0] })
	check(t, nodes[at].Close())
	m := nodes[(at+1)%3]
	awaitHealthText(t, m, "the last backup is partial", true)
	last, err := l.backups.Verify(ctx, "", nil)
	check(t, err)
	wantLacking(t, last, excluded, backup.Missing{Topic: "single", To: -1, Reason: backup.Unavailable})
	clustertest.Await(t, "one backup of each kind", func() bool {
		all, err := l.backups.List(ctx)
		return err == nil && len(all) == 3 && all[0].Partial == nil && len(all[1].Partial.Missing) == 1 && all[2].ID > last.ID
	})
	made, err := m.Backup(ctx, backup.Options{Exclude: []string{"single"}})
	check(t, err)
	wantLacking(t, made, excluded, backup.Missing{Topic: "single", To: -1, Reason: backup.Excluded})
}

// Goal: a backup names a damaged tiered segment and fails, or goes on if told to. Method: one flipped bit in the first segment.
func TestBackupOfDamagedTieredSegment(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	c := l.config()
	c.ObjectStore.URL = l.backups.URL
	m := start(t, c, 1)[0]
	createTopic(t, m.KafkaAddr(), "history", 1, "remote.storage.enable=true", "segment.bytes=1024", "local.retention.ms=1")
	var segments []string
	clustertest.Await(t, "remote segments", func() bool {
		produce(t, m.KafkaAddr(), "history", 0, "k="+string(objectstoretest.RandomBytes(2000)))
		segments = slices.DeleteFunc(l.Keys(), func(key string) bool { _, ok := tiered.ParseKey(key); return !ok })
		return len(segments) >= 3
	})
	l.Damage(segments[1], 100)
	clustertest.Await(t, "a backup that takes the remote segment", func() bool {
		_, err := m.Backup(ctx, backup.Options{})
		return errors.Is(err, fault.StorageError) && strings.Contains(err.Error(), segments[1])
	})
	awaitHealthText(t, m, segments[1], true)
	made, err := m.Backup(ctx, backup.Options{AllowPartial: true})
	check(t, err)
	gap := made.Partial.Missing[0]
	if gap.From == 0 || gap.Reason != backup.Damaged || !strings.Contains(gap.Detail, segments[1]) {
		t.Errorf("it lacks %v", gap)
	}
	for _, local := range []bool{true, false} {
		c.DataDir = t.TempDir()
		o := backup.RestoreOptions{Source: backup.Source{Local: local, AllowPartial: true}, DataDir: c.DataDir, ObjectStoreURL: c.ObjectStore.URL}
		_, err = l.backups.Restore(ctx, o)
		check(t, err)
		if got := read(t, start(t, c, 1)[0].KafkaAddr(), "history"); got[0].Offset != 0 || got[gap.From].Offset != gap.To {
			t.Errorf("it lacks %v, and the restored topic begins at %d and continues at %d", gap, got[0].Offset, got[gap.From].Offset)
		}
	}
}

// Goal: health names a damaged backup, and its remedy repairs it. Method: a node gets a schedule after the damage.
func TestScheduledVerification(t *testing.T) {
	t.Parallel()
	l := newLocation()
	c := l.config()
	c.DataDir = t.TempDir()
	m := start(t, c, 1)[0]
	createTopic(t, m.KafkaAddr(), "log", 1)
	produce(t, m.KafkaAddr(), "log", 0, "a=1")
	first := backUp(t, m)
	check(t, m.Close())
	l.Damage(l.Keys()[slices.IndexFunc(l.Keys(), func(key string) bool { return strings.HasPrefix(key, "data/") })], 30)
	c.Backup.Interval = time.Hour
	m = start(t, c, 1)[0]
	awaitHealthText(t, m, "backup "+first.ID+" cannot be restored", true)
	backUp(t, m)
	awaitHealthText(t, m, "cannot be restored", false)
	_, err := l.backups.Verify(within(t), first.ID, nil)
	check(t, err)
}

// Goal: after a restore with the same location, commands need no id, unless the original goes on. Method: Verify.
func TestNewestAfterRestore(t *testing.T) {
	t.Parallel()
	l := newLocation()
	original := start(t, l.config(), 1)[0]
	createTopic(t, original.KafkaAddr(), "log", 1)
	restored := l.restore(t, backUp(t, original).ID)
	want := backUp(t, restored)
	if got, err := l.backups.Verify(within(t), "", nil); err != nil || got.ID != want.ID {
		t.Errorf("%+v, %v", got, err)
	}
	r, err := l.backups.Restore(within(t), backup.RestoreOptions{DataDir: t.TempDir()})
	if err != nil || !strings.Contains(strings.Join(r.Notes, " "), "rehearsal") {
		t.Errorf("the choice of a cluster is not noted: %q, %v", r.Notes, err)
	}
	for _, m := range []*cluster.Member{original, restored} {
		backUp(t, m)
		if _, err := l.backups.Verify(within(t), "", nil); !errors.Is(err, fault.InvalidRequest) {
			t.Errorf("with two running clusters: %v", err)
		}
	}
}

// Goal: a backup without a withheld topic is partial, and keeps the backup that has its records. Method: restore with an exclusion
// from a backup that is not the newest, back up, prune, and restore again.
func TestBackupOfWithheldTopic(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	original := start(t, l.config(), 1)[0]
	createTopic(t, original.KafkaAddr(), "log", 1)
	produce(t, original.KafkaAddr(), "log", 0, "a=1")
	source, c := backUp(t, original), l.config()
	backUp(t, original)
	c.DataDir = t.TempDir()
	o := backup.RestoreOptions{Source: backup.Source{ID: source.ID}, DataDir: c.DataDir, Exclude: []string{"log"}}
	_, err := l.backups.Restore(ctx, o)
	check(t, err)
	m := start(t, c, 1)[0]
	made := backUp(t, m)
	gap := backup.Missing{Topic: "log", To: -1, Reason: backup.Unavailable, Detail: "withheld by the restore of backup " + source.ID}
	wantLacking(t, made, gap)
	if p, err := l.backups.Prune(ctx, backup.PruneOptions{Retention: backup.Retention{Keep: 1}}); err != nil || len(p.Backups) > 0 {
		t.Errorf("the prune: %+v, %v", p, err)
	}
	object, err := objectstore.GetBytes(ctx, l, "backups/"+made.ID+".manifest", 1<<20)
	if !strings.HasPrefix(string(object), "millstream-backup 2") {
		t.Errorf("its manifest begins with %.20q: %v", object, err)
	}
	c.DataDir = t.TempDir()
	o = backup.RestoreOptions{Source: backup.Source{ID: made.ID}, DataDir: c.DataDir}
	_, err = l.backups.Restore(ctx, o)
	wantRefusal(t, err, "is partial")
	o.AllowPartial = true
	r, err := l.backups.Restore(ctx, o)
	if err != nil || !slices.Contains(r.Missing, gap) || !strings.Contains(strings.Join(r.Notes, " "), "--id "+source.ID) {
		t.Fatalf("its restore: %+v, %v", r, err)
	}
	second := start(t, c, 1)[0]
	_, err = second.RestoreTopic(ctx, backup.TopicOptions{Source: backup.Source{ID: made.ID}, Topic: "log"})
	wantRefusal(t, err, "--id "+source.ID)
	_, err = second.RestoreTopic(ctx, backup.TopicOptions{Source: backup.Source{ID: source.ID}, Topic: "log"})
	check(t, err)
	wantContents(t, second, "log", contents(t, original, "log"))

	_, err = m.Backup(ctx, backup.Options{Exclude: []string{"log"}})
	check(t, err)
	all, err := l.backups.List(ctx)
	check(t, err)
	gap.Reason = backup.Excluded
	wantLacking(t, all[len(all)-1], gap)
}

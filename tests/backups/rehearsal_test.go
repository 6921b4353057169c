//go:build integration

package backups

import (
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a rehearsal in the original's location neither prunes nor shadows its backups, and the health of both says so until the remedy.
// Method: a copied and a restored node, which keep one backup and make one every second.
func TestRehearsalInTheSameLocation(t *testing.T) {
	for name, copied := range map[string]bool{"copied": true, "restored": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const warning = "two clusters write"
			ctx, l := within(t), newLocation()
			c, r := l.config(), l.config()
			c.DataDir, r.DataDir = t.TempDir(), t.TempDir()
			original := start(t, c, 1)[0]
			createTopic(t, original.KafkaAddr(), "log", 1)
			own := map[string]bool{backUp(t, original).ID: true}
			check(t, original.Close())
			if copied {
				r.DataDir = snapshotOf(t, c.DataDir)
			} else {
				_, err := l.backups.Restore(ctx, backup.RestoreOptions{DataDir: r.DataDir})
				check(t, err)
			}
			c.Backup.Interval, r.Backup.Interval, r.Backup.Retention.Keep = time.Hour, time.Second, 1
			original = start(t, c, 1)[0]
			own[backUp(t, original).ID] = true
			rehearsal := start(t, r, 1)[0]
			awaitHealthText(t, rehearsal, warning, true)
			last := backUp(t, original)
			own[last.ID] = true
			awaitHealthText(t, original, warning, true)
			clustertest.Await(t, "a prune that leaves the original's three", func() bool {
				all, err := l.backups.List(ctx)
				return err == nil && len(all) == 4 && all[2].ID == last.ID && own[all[0].ID] && own[all[1].ID]
			})
			check(t, rehearsal.Close())
			if _, err := l.backups.Verify(ctx, "", nil); !errors.Is(err, fault.InvalidRequest) {
				t.Errorf("without an id: %v", err)
			}
			all, err := l.backups.List(ctx)
			check(t, err)
			for _, b := range all[3:] {
				_, err := l.backups.Prune(ctx, backup.PruneOptions{Delete: []string{b.ID}})
				check(t, err)
			}
			backUp(t, original)
			awaitHealthText(t, original, warning, false)
		})
	}
}

// Goal: a recovered cluster succeeds the one before: health sees no second writer, and commands need no id. Method: the survivor of
// three nodes has missed the last backup.
func TestBackupAfterRecovery(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	configs, _ := l.threeConfigs(t)
	nodes, c := startEach(t, configs...), configs[2]
	createTopic(t, nodes[2].KafkaAddr(), "log", 1)
	backUp(t, nodes[2])
	check(t, nodes[2].Close())
	backUp(t, nodes[0])
	check(t, errors.Join(nodes[0].Close(), nodes[1].Close()))
	c.Join, c.Backup.Interval = nil, time.Hour
	_, err := cluster.Recover(ctx, []string{c.DataDir}, true)
	check(t, err)
	m := start(t, c, 1)[0]
	made := backUp(t, m)
	other, err := l.manifest(t, made.ID).OtherWriter(ctx, l, time.Time{}, "")
	_, health := request(t, http.DefaultClient, http.MethodGet, "http://"+m.HTTPAddr()+"/api/v1/cluster", "")
	if err != nil || other != "" || strings.Contains(health, "two clusters") {
		t.Errorf("%q, %v: %s", other, err, health)
	}
	if newest, err := l.backups.Verify(ctx, "", nil); err != nil || newest.Cluster != made.Cluster {
		t.Errorf("without an id: %+v, %v", newest, err)
	}
}

// Goal: a cluster that tiered storage takes for a copy prunes nothing until its takeover, even with its own object store.
// Method: the original stays stopped.
func TestKnownCopyDoesNotPrune(t *testing.T) {
	t.Parallel()
	l := newLocation()
	c := l.config()
	c.DataDir, c.ObjectStore.URL = t.TempDir(), l.backups.URL
	m := start(t, c, 1)[0]
	createTopic(t, m.KafkaAddr(), "log", 1, "remote.storage.enable=true")
	clustertest.Await(t, "a start marker", func() bool { return strings.Contains(strings.Join(l.Keys(), " "), "/starts/") })
	first, files := backUp(t, m), os.DirFS(c.DataDir)
	pruned := func() bool { return !slices.Contains(l.Keys(), "backups/"+first.ID+".manifest") }
	check(t, m.Close())
	c.DataDir, c.Backup.Interval, c.Backup.Retention.Keep = t.TempDir(), time.Second, 1
	clustertest.Await(t, "a later second", func() bool { return time.Since(first.Time) > 1100*time.Millisecond })
	check(t, os.CopyFS(c.DataDir, files))
	for _, c.ObjectStore.URL = range []string{l.backups.URL, t.TempDir()} {
		m = start(t, c, 1)[0]
		if awaitHealthText(t, m, "nothing is pruned", true); pruned() {
			t.Fatal("the copy has pruned the original's backup")
		}
		check(t, m.Close())
	}
	c.ObjectStore.TakeOver = time.Now()
	acknowledgeCopy(t, start(t, c, 1)[0])
	clustertest.Await(t, "a prune", pruned)
}

// Goal: health says that unrecorded objects stay, until its remedy. Method: leave only the segments of a backup, as 0.3.0 does if it
// is interrupted.
func TestUnexplainedObjectsWarn(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	c := l.config()
	m := start(t, c, 1)[0]
	createTopic(t, m.KafkaAddr(), "log", 1)
	produce(t, m.KafkaAddr(), "log", 0, "a=1")
	backUp(t, m)
	for _, key := range l.Keys() {
		if !strings.HasPrefix(key, "data/") {
			check(t, l.Delete(ctx, key))
		}
	}
	c.Backup.Interval, c.Backup.Retention.Keep = time.Hour, 1
	m = start(t, c, 1)[0]
	awaitHealthText(t, m, "--delete-unexplained", true)
	_, err := l.backups.Prune(ctx, backup.PruneOptions{DeleteUnexplained: true})
	check(t, err)
	backUp(t, m)
	awaitHealthText(t, m, "--delete-unexplained", false)
}

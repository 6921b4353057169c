//go:build integration

package backups

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

func copyOfFiles(t *testing.T, dir string) string {
	to := t.TempDir()
	check(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

// snapshotOf keeps the identity of the anchor and the stamp, as a snapshot of the volume does.
func snapshotOf(t *testing.T, dir string) string {
	to := copyOfFiles(t, dir)
	for _, file := range []string{"tiering/anchor", "tiering/stamp.json"} {
		check(t, errors.Join(os.Remove(filepath.Join(to, file)), os.Link(filepath.Join(dir, file), filepath.Join(to, file))))
	}
	return to
}

func acknowledgeCopy(t *testing.T, m *cluster.Member) {
	t.Helper()
	awaitHealthText(t, m, "runs on copied", true)
	losses, err := m.Client().ReviewLosses(within(t))
	check(t, err)
	_, err = m.Client().ReviewLosses(within(t), losses[0].Number)
	check(t, err)
	awaitHealthText(t, m, "runs on copied", false)
}

func (l location) hasBackup(id string) bool {
	return slices.Contains(l.Keys(), "backups/"+id+".manifest")
}

// Goal: a copy of a stopped cluster without tiering prunes only after its acknowledgement. A move without backups, the move of one
// node, and a recovered copy need none. Method: three nodes go through these in turn.
func TestCopiedClusterDoesNotPrune(t *testing.T) {
	t.Parallel()
	l := newLocation()
	configs, _ := l.threeConfigs(t)
	nodes := startEach(t, configs...)
	createTopic(t, nodes[0].KafkaAddr(), "log", 1)
	produce(t, nodes[0].KafkaAddr(), "log", 0, "a=1")
	stopAndCopy := func(copied, keep int) (dirs []string) {
		for i, m := range nodes {
			check(t, m.Close())
			c := &configs[i]
			if c.Backup.Interval, c.Backup.Retention.Keep = time.Duration(keep)*time.Second, keep; i < copied {
				c.DataDir = copyOfFiles(t, c.DataDir)
			}
			dirs = append(dirs, c.DataDir)
		}
		return dirs
	}
	stopAndCopy(3, 0)
	nodes = startEach(t, configs...)
	backUp(t, nodes[0])
	stopAndCopy(1, 0)
	nodes = startEach(t, configs...)
	last := backUp(t, nodes[0])
	if losses, err := nodes[0].Client().ReviewLosses(within(t)); err != nil || len(losses) > 0 {
		t.Fatalf("after plain moves: %+v, %v", losses, err)
	}
	for _, copied := range []int{3, 0} {
		stopAndCopy(copied, 1)
		nodes = startEach(t, configs...)
		if awaitHealthText(t, nodes[0], "this cluster is a copy", true); !l.hasBackup(last.ID) {
			t.Fatal("the copy has pruned the original's backup")
		}
	}
	acknowledgeCopy(t, nodes[0])
	clustertest.Await(t, "a prune", func() bool { return !l.hasBackup(last.ID) })
	_, err := cluster.RecoverOlderCopy(within(t), stopAndCopy(3, 0), true)
	check(t, err)
	nodes = startEach(t, configs...)
	produce(t, nodes[0].KafkaAddr(), "log", 0, "b=2")
	awaitHealthText(t, nodes[0], "log/0: offsets from 1 on", true)
	awaitHealthText(t, nodes[0], "runs on copied", false)
}

// Goal: an original says that its backups are gone, before and after its next one. Method: a snapshot prunes while it is stopped.
func TestOriginalMissesItsBackups(t *testing.T) {
	t.Parallel()
	l := newLocation()
	c, r := l.config(), l.config()
	c.DataDir = t.TempDir()
	m := start(t, c, 1)[0]
	first := backUp(t, m)
	check(t, m.Close())
	r.DataDir, r.Backup.Interval, r.Backup.Retention.Keep, c.Backup.Interval = snapshotOf(t, c.DataDir), time.Second, 1, time.Hour
	m = start(t, r, 1)[0]
	clustertest.Await(t, "a prune", func() bool { return !l.hasBackup(first.ID) })
	check(t, m.Close())
	m = start(t, c, 1)[0]
	awaitHealthText(t, m, "is not in backup.url", true)
	backUp(t, m)
	awaitHealthText(t, m, "is not in backup.url", false)
	awaitHealthText(t, m, "may have pruned", true)
}

// Goal: an older copy over the existing files is noticed once, and new permissions are no copy. Method: the anchor stays, and the
// stamp is overwritten as by cp, or replaced as by rsync.
func TestCopyOverExistingFiles(t *testing.T) {
	t.Parallel()
	for _, replaces := range []bool{false, true} {
		c := newLocation().config()
		c.DataDir = t.TempDir()
		m, stamp := start(t, c, 1)[0], filepath.Join(c.DataDir, "tiering", "stamp.json")
		backUp(t, m)
		older, err := os.ReadFile(stamp)
		check(t, errors.Join(err, m.Close()))
		if replaces {
			check(t, os.Remove(stamp))
		}
		check(t, os.WriteFile(stamp, older, 0o640))
		m = start(t, c, 1)[0]
		acknowledgeCopy(t, m)
		check(t, errors.Join(m.Close(), os.Chmod(stamp, 0o600)))
		m = start(t, c, 1)[0]
		backUp(t, m)
		if losses, err := m.Client().ReviewLosses(within(t)); len(losses) != 1 {
			t.Errorf("the losses are %+v: %v", losses, err)
		}
	}
}

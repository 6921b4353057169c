//go:build node || integration

package cli

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

func backupOf(t *testing.T, m *cluster.Member) string {
	t.Helper()
	made, err := m.Backup(t.Context(), backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	clustertest.Await(t, "a later millisecond", func() bool { return time.Since(made.Time) > time.Millisecond })
	return made.ID
}

// Goal: after a restore by id, a request without one does not restore a newer backup in silence. Method: empty directories.
func TestRestoreIfNewAfterDroppedID(t *testing.T) {
	location, own := t.TempDir(), t.TempDir()
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), Backup: backup.Config{URL: location}})
	restore := func(id string) outcome {
		env := []string{"MILLSTREAM_BACKUP_URL=" + own}
		return commandLine(t, "", env, "backup", "restore", location, "--if-new", "--id="+id, "--data", t.TempDir())
	}
	older, newer := backupOf(t, m), backupOf(t, m)
	restore(older).must(t, exitOK).says(t, "the newer backup "+newer)
	restore("").must(t, exitConflict).says(t, filepath.Join(own, "restores", older), "name it with --id "+newer, earlierURLHint)
	restore(newer).must(t, exitOK)
}

// Goal: a cluster that begins empty beside a lost one's backups warns without changing the exit code, also after its own backups and a
// restart, and the lost one can be restored. Method: an empty directory with the same backup.url.
func TestHealthAfterLossOfAllDisks(t *testing.T) {
	location := t.TempDir()
	c := cluster.Config{DataDir: t.TempDir(), Backup: backup.Config{URL: location}}
	stop := func(m *cluster.Member) {
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
	}
	m := clustertest.Start(t, c)
	backupOf(t, m)
	last := backupOf(t, m)
	stop(m)
	for mayLookRestored := true; mayLookRestored; stop(m) { // the id of a restored cluster begins with its time, and so with an A
		c.DataDir = t.TempDir()
		m = clustertest.Start(t, c)
		mayLookRestored = strings.HasPrefix(m.ClusterID(), "A")
	}
	for range 2 {
		m = clustertest.Start(t, c)
		clustertest.Await(t, "the warning", func() bool {
			state, err := m.Client().ClusterState(t.Context())
			for _, found := range healthOf(state) {
				if found.Check == "origin" {
					return err == nil && found.State == checkWarn && found.advisory && strings.Contains(found.Says, last)
				}
			}
			return false
		})
		backupOf(t, m)
		stop(m)
	}
	env := []string{"MILLSTREAM_BACKUP_URL=" + location}
	commandLine(t, "", env, "backup", "restore", location, "--if-new", "--id", last, "--data", t.TempDir()).must(t, exitOK)
}

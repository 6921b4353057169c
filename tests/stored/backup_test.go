//go:build node || integration

package stored

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/promise"
	"github.com/millstream-io/millstream/tests/integration"
)

// backupSample is a location with one backup of format 1. go test -rewrite makes it only if it is missing.
const backupSample = "testdata/backups/1.tar.zst"

// Goal: a backup of format 1 stays restorable. Method: verify and restore the sample, and compare with what was acknowledged.
func TestStoredBackup(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat(backupSample); err != nil && *promise.Rewrite {
		store, w := backUpRelease(t)
		if err := Pack(backupSample, store.URL, w); err != nil {
			t.Fatal(err)
		}
	}
	store, w := unpackBackup(t)
	if _, err := store.Verify(t.Context(), "", nil); err != nil {
		t.Fatal(err)
	}
	open(t, restoreNodes(t, store, nil), func(ctx context.Context, m *cluster.Member) { holds(t, ctx, m, w) })
}

// Goal: every feature continues after a restore. Method: the checks for the release's data directory, on the sample restored
// on one node, and on a new backup of that directory restored on three.
func TestStoredBackupContinues(t *testing.T) {
	integration.Only(t)
	store, w := unpackBackup(t)
	checkRelease(t, &releaseData{Written: w, dir: restoreNodes(t, store, nil), restored: true})
	store, w = backUpRelease(t)
	checkRelease(t, &releaseData{Written: w, dir: restoreNodes(t, store, links), three: true, restored: true})
}

// Goal: the backups that 0.3.0 took restore, and every feature continues. Method: the checks of TestStoredRelease3, on the backup of
// one node restored on one, and on that of a cluster restored on three.
func TestStoredRelease3Backups(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for _, archive := range []string{release3 + "-node", release3 + "-cluster"} {
		t.Run(archive, func(t *testing.T) {
			t.Parallel()
			checkRelease(t, restoreRelease(t, archive))
		})
	}
}

// restoreRelease restores the backup in an archive. It uses neither the archive's data directories nor its tiered objects.
func restoreRelease(t *testing.T, archive string) *releaseData {
	d := unpackRelease(t, archive)
	store := cluster.BackupStore{URL: filepath.Join(d.dir, BackupsDir)}
	if _, err := store.Verify(t.Context(), "", nil); err != nil {
		t.Fatal(err)
	}
	var nodes []string
	if d.three {
		nodes = links
	}
	d.dir, d.restored = restoreNodes(t, store, nodes), true
	return d
}

func unpackBackup(t *testing.T) (cluster.BackupStore, Written) {
	dir := filepath.Join(t.TempDir(), "data")
	w, err := Unpack(backupSample, dir)
	if err != nil {
		t.Fatal(err)
	}
	return cluster.BackupStore{URL: dir}, w
}

func backUpRelease(t *testing.T) (cluster.BackupStore, Written) {
	dir, store := filepath.Join(t.TempDir(), "data"), cluster.BackupStore{URL: t.TempDir()}
	w, err := Unpack("testdata/"+release2+"-node-killed.tar.zst", dir)
	if err != nil {
		t.Fatal(err)
	}
	open(t, dir, func(ctx context.Context, m *cluster.Member) {
		if _, err := m.Backup(ctx, backup.Options{URL: store.URL}); err != nil {
			t.Fatal(err)
		}
	})
	return store, w
}

// restoreNodes returns the directory for StartNodes.
func restoreNodes(t *testing.T, store cluster.BackupStore, nodes []string) string {
	dir := t.TempDir()
	o := backup.RestoreOptions{DataDir: dir, Nodes: nodes, ObjectStoreURL: filepath.Join(dir, ObjectsDir)}
	for o.Node = 1; o.Node <= max(1, len(nodes)); o.Node++ {
		if nodes != nil {
			o.DataDir = filepath.Join(dir, fmt.Sprint("node-", o.Node))
		}
		restored, err := store.Restore(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		o.ClusterID = restored.ClusterID
	}
	return dir
}

// resumeRestored does what a restore leaves to clients and to the operator.
func resumeRestored(t *testing.T, ctx context.Context, m *cluster.Member, w Written) {
	if err := m.Client().Claim(ctx, w.Transacted.Open); err != nil { // a restore forgets transactional ids
		t.Fatal(err)
	}
	resumePaused(t, ctx, m, "in")
	resumePaused(t, ctx, m, "out")
}

func resumePaused(t *testing.T, ctx context.Context, m *cluster.Member, connector string) {
	await(t, ctx, func() error {
		if s, err := m.Connect().Status(ctx, caller.Who{}, connector); err != nil || s.Connector.State != report.Paused {
			return fmt.Errorf("connector %s is not paused: %+v, %v", connector, s, err)
		}
		return nil
	})
	if err := m.Connect().Resume(ctx, caller.Who{}, connector); err != nil {
		t.Fatal(err)
	}
}

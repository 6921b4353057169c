package stored

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/promise"
	"github.com/millstream-io/millstream/state/schema/languages"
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
	checkRestored(t, restoreNodes(t, store, nil), false, w)
	store, w = backUpRelease(t)
	checkRestored(t, restoreNodes(t, store, links), true, w)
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
	w, err := Unpack("testdata/"+release+"-node-killed.tar.zst", dir)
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
	for o := (backup.RestoreOptions{DataDir: dir, Nodes: nodes, Node: 1}); o.Node <= max(1, len(nodes)); o.Node++ {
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

func checkRestored(t *testing.T, dir string, three bool, w Written) {
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	c := cluster.Config{DataDir: dir, NATS: "127.0.0.1:0", Schemas: languages.All(), SQL: &statements.Config{}, Connect: w.fileConnectors(t)}
	start := func() (Nodes, *cluster.Member) {
		nodes, err := StartNodes(ctx, c, three)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nodes.Close() })
		return nodes, nodes[len(nodes)-1]
	}
	nodes, m := start()
	if err := m.Client().Claim(ctx, w.Transacted.Open); err != nil { // a restore forgets transactional ids
		t.Fatal(err)
	}
	holdsAndGoesOn(t, ctx, m, &w)
	sqlGoesOn(t, ctx, m)
	for _, name := range []string{"in", "out"} {
		if s, err := m.Connect().Status(ctx, caller.Who{}, name); err != nil || s.Connector.State != report.Paused {
			t.Fatalf("connector %s is not paused: %+v, %v", name, s, err)
		}
		if err := m.Connect().Resume(ctx, caller.Who{}, name); err != nil {
			t.Fatal(err)
		}
	}
	connectorsGoOn(t, ctx, m, c.Connect.Files, w)
	registryGoesOn(t, ctx, m, w)
	if err := nodes.Close(); err != nil {
		t.Fatal(err)
	}
	c.NATS, c.GRPC, c.Security = "", "127.0.0.1:0", cluster.Security{AdminPassword: "of this test alone"}
	_, m = start()
	holds(t, ctx, m, w)
	usersLogIn(t, ctx, m, w)
}

package stored

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
)

// Goal: the records of restores are still found, also by a node that has got a key since. Method: a sample with both kinds.
func TestStoredRestoreRecords(t *testing.T) {
	keys := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(keys, []byte(encrypted.NewKey().Line()), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, keyFile := range []string{"", keys} {
		store, err := cluster.ObjectStore{KeyFile: keyFile}.Opener().Open("testdata/backups/restored")
		if err != nil {
			t.Fatal(err)
		}
		for id, want := range map[string]bool{"": true, "20261231-055531-287029e6": true, "20261231-055531-00000000": false} {
			if urls, err := archive.RestoreRecords(t.Context(), store, id); err != nil || (urls[id] != "") != want {
				t.Errorf("backup %q, key file %q: %q, %v", id, keyFile, urls, err)
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

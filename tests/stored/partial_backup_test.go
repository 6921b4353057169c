//go:build node || integration

package stored

import (
	"errors"
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
)

// Goal: a backup of format 2 stays restorable, and partial. Method: a sample of the topics "kept" and "left", with one record each.
func TestStoredPartialBackup(t *testing.T) {
	store := cluster.BackupStore{URL: "testdata/backups/partial"}
	made, errVerify := store.Verify(t.Context(), "", nil)
	_, errRestore := store.Restore(t.Context(), backup.RestoreOptions{DataDir: t.TempDir()})
	if err := errors.Join(errVerify, errRestore); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(made.Partial.Missing); got != "[left/0: offsets 0 to 0 (excluded)]" {
		t.Errorf("it lacks %s", got)
	}
}

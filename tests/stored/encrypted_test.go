package stored

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

// Goal: encrypted objects of format 1 stay readable, with their key file, their names in a backup, and the metadata that records the
// encryption. Method: a backup from before a rotation, and one from after it with a tiered topic. One segment has two chunks.
func TestEncryptedFormat1(t *testing.T) {
	store, err := cluster.ObjectStore{KeyFile: "testdata/encrypted-1/keys.txt"}.Opener().Open("testdata/encrypted-1")
	if err != nil {
		t.Fatal(err)
	}
	all, err := archive.List(t.Context(), store)
	if err != nil || len(all) != 2 || len(all[0].Keys) != 16 || len(all[1].Keys) != 33 || all[0].Bytes < 1<<16 {
		t.Fatalf("the backups are %+v: %v", all, err)
	}
	for i, b := range all {
		m, err := archive.Open(t.Context(), store, b.ID)
		if err == nil {
			err = m.Verify(t.Context(), store, archive.NewTransfer(0, nil))
		}
		if err != nil || !meta.Encrypts(m.Table) || m.Table.Tiered != (i == 1) {
			t.Errorf("backup %s, or its metadata: %v", b.ID, err)
		}
	}
}

package stored

import (
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Goal: the pending losses and the absent nodes of a manifest keep earlier backups. Method: a sample of four backups. The third names a
// loss after the second, and the fourth lacks its node. Nothing keeps the first.
func TestStoredPendingLossesOfBackups(t *testing.T) {
	store, err := objectstore.Opener{}.Open("testdata/backups/losses")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	all, err := archive.List(t.Context(), store)
	if len(all) != 4 {
		t.Fatalf("%+v, %v", all, err)
	}
	p, err := archive.Prune(t.Context(), store, backup.PruneOptions{Retention: backup.Retention{Keep: 1}, DryRun: true}, time.Now())
	if !slices.Equal(p.Backups, []string{all[0].ID}) || !slices.Equal(p.BeforeLosses, []string{all[1].ID, all[2].ID}) {
		t.Errorf("%+v, %v", p, err)
	}
}

//go:build node || integration

package stored

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/state/objectstore"
)

// prunedSample is a location after two backups, and a prune that was interrupted before it deleted the first one's segment. The second
// has the offsets 0 to 2 of the tiered topic "history", with a hole at 1.
const prunedSample = "testdata/backups/pruned"

// Goal: a manifest with a hole stays restorable, and the version vector and the recent ids stay readable. Method: the sample.
func TestStoredBackupWithHole(t *testing.T) {
	o := backup.RestoreOptions{Source: backup.Source{AllowPartial: true, Local: true}, DataDir: t.TempDir()}
	r, err := cluster.BackupStore{URL: prunedSample}.Restore(t.Context(), o)
	if err != nil || len(r.Missing) != 1 || !strings.HasPrefix(r.Missing[0].String(), "history/0: offsets 1 to 1 (damaged") {
		t.Fatalf("%+v, %v", r, err)
	}
	store, err := objectstore.Opener{}.Open(prunedSample)
	if err != nil {
		t.Fatal(err)
	}
	m, err := archive.Open(t.Context(), withoutListings{store}, "") // only "recent" names it
	if err := errors.Join(err, store.Close()); err != nil {
		t.Fatal(err)
	}
	const want = `[{"process":9560830147611853438,"number":2,"first_ms":1798788064853},{"process":1,"number":3,"first_ms":1798788064853}]`
	if next, err := archive.NumberBackup(m.Table, 1, time.Now()); err != nil || !strings.HasSuffix(string(next.Body), want) {
		t.Errorf("%s, %v", next.Body, err)
	}
}

type withoutListings struct{ objectstore.Store }

func (withoutListings) List(context.Context, string) iter.Seq2[objectstore.Object, error] {
	return func(func(objectstore.Object, error) bool) {}
}

// Goal: the records of runs and of prunes still explain an unused segment. Method: prune the sample with either kind, and with neither.
func TestStoredProvenance(t *testing.T) {
	for removed, want := range map[string]int{"runs": 1, "released": 1, "runs released": 0} {
		dir, now := t.TempDir(), time.Now()
		errs := []error{os.CopyFS(dir, os.DirFS(prunedSample))}
		for _, name := range strings.Fields(removed) {
			errs = append(errs, os.RemoveAll(filepath.Join(dir, name)))
		}
		errs = append(errs, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, _ error) error { return os.Chtimes(name, now, now) }))
		p, err := cluster.BackupStore{URL: dir}.Prune(t.Context(), backup.PruneOptions{})
		if err := errors.Join(append(errs, err)...); err != nil || p.Objects != want || p.Unexplained != 1-want {
			t.Errorf("without %s: %+v, %v", removed, p, err)
		}
	}
}

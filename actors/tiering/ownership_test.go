package tiering

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

// startOwner does the first check of a process.
func startOwner(t *testing.T, dir string, store objectstore.Store) (*owner, error) {
	o := &owner{dir: dir, objects: store}
	return o, o.check(t.Context(), ownerFacts{table: &placement.Table{ClusterID: "c"}, now: time.Now().Unix()})
}

func setOwnership(t *testing.T, dir string, content []byte) {
	if err := os.WriteFile(filepath.Join(dir, ownershipFile), content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// Goal: a node never takes itself for a copy, wherever its starts fail, and every earlier state of it is taken for one. Method: starts
// with requests that fail before or after their effect; then put the earlier files back.
func TestStartTokens(t *testing.T) {
	dir, store, rng := t.TempDir(), &objectstoretest.Memory{}, rand.New(rand.NewPCG(1, 2))
	store.SetHook(func(context.Context, string, string) error {
		return [10]error{errors.New("down"), objectstoretest.ErrResponseLost}[rng.IntN(10)]
	})
	var earlier [][]byte
	for len(earlier) < 10 {
		o, err := startOwner(t, dir, store)
		if o.conflict().Why != "" {
			t.Fatal(o.conflict())
		} else if err == nil {
			earlier = append(earlier, o.saved)
		}
	}
	store.SetHook(nil)
	for i, content := range earlier[:9] {
		setOwnership(t, dir, content)
		if o, err := startOwner(t, dir, store); err != nil || o.started || o.conflict().Why == "" {
			t.Errorf("state %d: %+v, %v", i, o.ownership, err)
		}
	}
}

// Goal: a running node learns that a snapshot of it has started. Method: a second start from its files.
func TestTokenUsedWhileRunning(t *testing.T) {
	dir, store := t.TempDir(), &objectstoretest.Memory{}
	original, firstErr := startOwner(t, dir, store)
	snapshot, secondErr := startOwner(t, dir, store)
	err := original.check(t.Context(), ownerFacts{table: &placement.Table{ClusterID: "c"}, now: time.Now().Unix()})
	if err = errors.Join(firstErr, secondErr, err); err != nil || !snapshot.started || original.conflict().Why == "" {
		t.Errorf("%+v, %v", original.ownership, err)
	}
}

// Goal: a node that cannot write its file may upload, but not delete, and keeps its token. Method: a file in the place of the folder.
func TestOwnershipCannotBeSaved(t *testing.T) {
	dir, store := t.TempDir(), &objectstoretest.Memory{}
	setOwnership(t, dir, nil)
	o := &owner{ownership: ownership{Cluster: "c", Token: "a"}, dir: filepath.Join(dir, ownershipFile), objects: store}
	err := o.check(t.Context(), ownerFacts{table: &placement.Table{ClusterID: "c"}})
	if err == nil || !o.cleared || o.started || len(store.Keys()) > 0 {
		t.Errorf("%+v, %v", o, err)
	}
}

// Goal: a conflict holds for every path to its folder, and for no other folder. Method: a symbolic link.
func TestConflictFollowsTheFolder(t *testing.T) {
	folder, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if runtime.GOOS == "windows" || os.Symlink(folder, link) != nil {
		t.Skip("needs symbolic links")
	}
	for path, want := range map[string]string{link: "stored", t.TempDir(): ""} {
		store, err := objectstore.Opener{}.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		setOwnership(t, dir, []byte(strings.ReplaceAll(storedOwnership, "mem://store", "file://"+folder)))
		if o, err := startOwner(t, dir, store); err != nil || o.conflict().Why != want {
			t.Errorf("%s: %+v, %v", path, o.ownership, err)
		}
	}
}

const storedOwnership = `{"cluster":"c","store":"mem://store","anchor":{"inode":1,"changed_ns":2},"token":"b","used":"a","taken_over":3,` +
	`"conflicts":[{"why":"stored","at":4,"store":"mem://store","copied":false}],"topics":{"01":5}}`

// Goal: any file leads to a start or to a conflict, and that of the first build with one keeps its meaning. Method: fuzz from that.
func FuzzOwnership(f *testing.F) {
	f.Add(storedOwnership)
	f.Add(storedOwnership[:40])
	f.Fuzz(func(t *testing.T, content string) {
		dir := t.TempDir()
		setOwnership(t, dir, []byte(content))
		o, err := startOwner(t, dir, &objectstoretest.Memory{})
		if why := o.conflict().Why; err == nil && o.started == (why != "") || content == storedOwnership && why != "stored" {
			t.Errorf("%+v, %v", o.ownership, err)
		}
	})
}

package engine_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/state/engine"
)

// Goal: a class restarts only without any bucket, and deletes none to get there. Method: one is left under another name, then none.
func TestOpenEmptied(t *testing.T) {
	dir, _, _ := crashed(t)
	o, other := engine.Options{Dir: dir, OpenEmptied: true}, filepath.Join(dir, "long", "00000009.0")
	buckets, _ := filepath.Glob(filepath.Join(dir, "long", "0*"))
	for _, b := range buckets {
		if err := errors.Join(os.RemoveAll(other), os.Rename(b, other)); err != nil {
			t.Fatal(err)
		}
	}
	if s, err := engine.Open(o); err == nil {
		t.Fatal(errors.Join(errors.New("it opens beside another bucket"), s.Close()))
	}
	if err := os.Rename(other, filepath.Join(t.TempDir(), "kept")); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s := openDisk(t, o)
		if lost, err := s.Damaged(), s.Close(); len(lost) != 1 || err != nil {
			t.Fatalf("damaged: %v, %v", lost, err)
		}
	}
}

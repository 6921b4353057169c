package engine_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
	"github.com/millstream-io/millstream/state/engine/enginetest"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: a log of any length needs a bounded number of open files, and is read whole all the same. Method: give the
// process few files, write many small buckets, read them all from several sides at a time, and count what is open.
func TestFilesStayFewInALongLog(t *testing.T) {
	integration.Only(t)
	const buckets, few = 60, 64
	dir := t.TempDir()
	s := openDisk(t, engine.Options{Dir: dir, BucketBytes: 32 << 10, Faults: &engine.Faults{
		Files: func() uint64 { return 4 * few },
	}})
	l := enginetest.NewLog(1, state.ClassLong)
	for range buckets {
		put(t, s, l.Class, l.Append(1, entries(4, 10<<10)...))
	}
	if n := len(directories(t, filepath.Join(dir, state.ClassLong.String()))); n < buckets/2 {
		t.Fatalf("there are %d buckets, the test needs more", n)
	}
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			if err := enginetest.Check(s, l); err != nil {
				t.Error(err)
			}
		})
	}
	readers.Wait()
	if n := openBelow(t, dir); n > few+40 {
		t.Errorf("%d files are open, the sealed buckets may have %d and the active one some", n, few)
	}
}

func directories(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names
}

// openBelow counts the files below a directory that this process has open.
func openBelow(t *testing.T, dir string) (n int) {
	t.Helper()
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Skipf("the kernel does not list open files: %v", err)
	}
	for _, e := range entries {
		name, err := os.Readlink("/proc/self/fd/" + e.Name())
		if err == nil && strings.HasPrefix(name, dir) {
			n++
		}
	}
	return n
}

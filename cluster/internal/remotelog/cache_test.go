package remotelog

import (
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

func (f *fixture) files() []string {
	paths, err := filepath.Glob(filepath.Join(f.c.CacheDir, "*"))
	check(f.t, err)
	return paths
}

// scanAndIdle returns the requests of a scan, after which the chunks leave the memory.
func (f *fixture) scanAndIdle() int {
	f.t.Helper()
	before := f.store.Requests("get")
	check(f.t, f.scan(0, 1<<20))
	pass(time.Minute)
	return f.store.Requests("get") - before
}

// Goal: the disk cache saves requests, and neither its leftovers nor its damage reach a reader. Method: spoil three of ten files.
func TestDiskCacheIsVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		check(t, os.WriteFile(filepath.Join(dir, "99"), []byte("left by a crash"), 0o600))
		f := newFixture(t, 1, Config{CacheBytes: 1 << 30, CacheDir: dir}, 40)
		if first, second := f.scanAndIdle(), f.scanAndIdle(); first == 0 || second != 0 || len(f.files()) != 10 || f.Stats().CacheHits != 10 {
			t.Fatalf("%d and %d requests, %d files, %+v", first, second, len(f.files()), f.Stats())
		}
		files := f.files()
		check(t, os.Truncate(files[0], 100))
		check(t, os.Rename(files[1], files[2]))
		if first, second := f.scanAndIdle(), f.scanAndIdle(); first == 0 || first > 3 || second != 0 || len(f.Failures()) > 0 {
			t.Fatalf("%d and %d requests, failures %v", first, second, f.Failures())
		}
	})
}

// Goal: both caches keep their limits, and a full or broken disk costs only requests. Method: scan ten times what fits.
func TestCachesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(2 * reserveBytes)
		c := Config{MemoryBytes: 8 * testChunkBytes, CacheBytes: 5 * minFileBytes, FreeBytes: free.Load}
		f := newFixture(t, 1, c, slices.Repeat([]int{32}, 10)...)
		check(t, f.scan(0, 1<<20))
		if pass(time.Second); f.Stats().MemoryBytes > c.MemoryBytes+10*minEntryBytes || len(f.files()) != 5 {
			t.Fatalf("%d files, %+v", len(f.files()), f.Stats())
		}
		free.Store(0)
		if f.scanAndIdle(); len(f.files()) != 0 {
			t.Fatalf("%d files on a full disk", len(f.files()))
		}
		free.Store(2 * reserveBytes)
		check(t, os.Remove(f.c.CacheDir))
		check(t, os.WriteFile(f.c.CacheDir, nil, 0o600))
		if f.scanAndIdle(); f.Stats().CacheBytes != 0 || f.Stats().Errors != 0 {
			t.Fatalf("without a directory: %+v", f.Stats())
		}
	})
}

// Goal: what is trimmed, erased or deleted leaves both caches. Method: change the view, one segment of three chunks at a time.
func TestCachesArePurged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, Config{CacheBytes: 1 << 30}, 12, 12, 12)
		f.scanAndIdle()
		check(t, f.scan(0, 1<<20))
		expect := func(segments int) {
			t.Helper()
			if pass(sweepInterval); len(f.files()) != 3*segments || f.Stats().MemoryBytes != int64(4*segments*minEntryBytes) {
				t.Fatalf("%d files and %+v for %d segments", len(f.files()), f.Stats(), segments)
			}
		}
		expect(3)
		f.publish(f.segments[1].Base, f.end, f.segments)
		expect(2)
		rewritten := slices.Clone(f.segments)
		rewritten[2].ID = segmentfile.NewID()
		f.publish(f.segments[1].Base, f.end, rewritten)
		expect(1)
		f.latest.Store(nil)
		expect(0)
	})
}

package engine_test

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
	"github.com/millstream-io/millstream/state/engine/enginetest"
	"github.com/millstream-io/millstream/tests/integration"
)

// taken is what the files below a directory take on the disk. Files that go meanwhile take nothing.
func taken(dir string) (bytes int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var fi fs.FileInfo
			if fi, err = d.Info(); err == nil {
				bytes += fi.Sys().(*syscall.Stat_t).Blocks * 512
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return bytes, err
}

// Goal: on a small volume with default buckets a full disk gets room again soon after a log has ended, also where each
// bucket has something of a log that lives. Method: a volume of 96 MB that holds what the store wrote; three logs fill it
// together, and one of them ends.
func TestSmallVolume(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	dir := t.TempDir()
	var now atomic.Int64
	const total = 96 << 20
	s := openDisk(t, engine.Options{
		Dir: dir, Now: func() time.Time { return time.UnixMilli(now.Load()) },
		Faults: &engine.Faults{Space: func() (int64, int64, error) {
			n, err := taken(dir)
			return total - n, total, err
		}},
	})
	logs := []*enginetest.Log{}
	for id := range 3 {
		logs = append(logs, enginetest.NewLog(record.ReplicaID(id+1), state.ClassLong))
	}
	fill := func(which ...int) (bytes int) {
		t.Helper()
		for {
			for _, i := range which {
				next, done := logs[i].Clone(), make(chan error, 1)
				s.Append(next.Class, next.Append(1, entries(1, 256<<10)...), func(err error) { done <- err })
				switch err := <-done; {
				case fault.CodeOf(err) == fault.DiskFull:
					return bytes
				case err != nil:
					t.Fatal(err)
				}
				logs[i], bytes = next, bytes+256<<10
			}
		}
	}
	regained := func(i int) (bytes int) { // as the janitor would, who looks with each new bucket
		t.Helper()
		for {
			if err := s.Reclaim(); err != nil {
				t.Fatal(err)
			}
			n := fill(i)
			if n == 0 {
				return bytes
			}
			bytes += n
		}
	}
	first := fill(0, 1, 2)
	s.SetLive(slices.Values([]record.ReplicaID{1, 2}))
	s.Ended(slices.Values([]record.ReplicaID{3}))
	now.Add(3 * time.Second.Milliseconds())
	ended := regained(0)
	if ended < first/5 {
		t.Errorf("%d bytes fill the volume; %d of them were taken again after a log of three had ended", first, ended)
	}
	if err := errors.Join(enginetest.Check(s, logs[0]), enginetest.Check(s, logs[1])); err != nil {
		t.Fatal(err)
	}
}

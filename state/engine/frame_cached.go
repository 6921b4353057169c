package engine

import (
	"fmt"
	"os"

	"github.com/millstream-io/millstream/state/interrupt"
)

// A write that is acknowledged before it is durable need not wait for the disk, so its frame file is written through the page
// cache. Only the newest part stays there: reused pages cost less than fresh ones, and other programs' pages are not evicted.
const keptCached = mostLooseBytes

// writeThroughCache lets all further writes go through the page cache.
func (f *frameFile) writeThroughCache() error {
	w, err := os.OpenFile(f.name, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("open frame file: %w", err)
	}
	f.syncing.Lock()
	defer f.syncing.Unlock()
	err = interrupt.Close(f.w)
	f.w, f.direct = w, false
	return err
}

// keepCached puts the newest part of the file into the page cache from now on. It is called before the file is used.
func (f *frameFile) keepCached() error {
	f.cached = true
	return f.writeThroughCache()
}

// inCache reports whether a file offset is kept in the page cache. Reading it with direct I/O would wait for its writeback.
func (f *frameFile) inCache(at int64) bool { return f.cached && at >= f.written.Load()-keptCached }

// shedCache drops from the page cache what is not kept there.
func (f *frameFile) shedCache() {
	if before := f.written.Load() - keptCached; f.cached && before > 0 {
		forgetCached(f.r, before)
	}
}

// uncache makes the writes of a killed process durable, and makes reads return what the disk has: after a failed sync, the page
// cache keeps showing data that never reached the disk.
func (f *frameFile) uncache() error {
	if err := f.sync(); err != nil {
		return err
	}
	forgetCached(f.r, 0)
	return nil
}

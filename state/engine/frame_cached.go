package engine

import (
	"fmt"
	"os"

	"github.com/millstream-io/millstream/state/interrupt"
)

// What is acknowledged before it is durable has no reason to wait for the disk, so its frame file is written through the page
// cache. Only the newest part stays there: pages that are used again cost less than fresh ones, and nobody else's are pushed out.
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

// inCache reports whether a place is kept in the page cache. To read it past the cache would wait for it to be written back.
func (f *frameFile) inCache(at int64) bool { return f.cached && at >= f.written.Load()-keptCached }

// shedCache drops from the page cache what is not kept there.
func (f *frameFile) shedCache() {
	if before := f.written.Load() - keptCached; f.cached && before > 0 {
		forgetCached(f.r, before)
	}
}

// uncache makes durable what a killed process has written, and makes reads tell what the disk has: after a sync that failed, the
// page cache goes on showing what never got there.
func (f *frameFile) uncache() error {
	if err := f.sync(); err != nil {
		return err
	}
	forgetCached(f.r, 0)
	return nil
}

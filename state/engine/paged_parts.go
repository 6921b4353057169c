package engine

import "sync/atomic"

const (
	pagedPartBytes = 64 << 10
	pagedPartCount = defaultBucketBytes / pagedPartBytes // in a larger file, parts share their bits
)

// pagedParts has a bit for each part of a frame file that was read through the page cache. Only these are worth looking for there. The
// look is not free: on a miss, even RWF_NOWAIT starts a read from the disk, of bytes that may then be read again as a block.
type pagedParts [pagedPartCount / 64]atomic.Uint64

func (p *pagedParts) add(at, n int64) {
	for part := uint64(at) / pagedPartBytes; part*pagedPartBytes < uint64(at+n); part++ {
		p[part%pagedPartCount/64].Or(1 << (part % 64))
	}
}

func (p *pagedParts) has(at, n int64) bool {
	for part := uint64(at) / pagedPartBytes; part*pagedPartBytes < uint64(at+n); part++ {
		if p[part%pagedPartCount/64].Load()&(1<<(part%64)) == 0 {
			return false
		}
	}
	return true
}

// willNeed begins to read a part of the file into the page cache.
func (f *frameFile) willNeed(at, n int64) {
	f.paged.add(at, n)
	willNeed(f.r, at, n)
}

// readCached fills b from the page cache, and reports false if some of it is not there.
func (f *frameFile) readCached(b []byte, at int64) bool {
	return (f.inCache(at) || f.past.ended() || f.paged.has(at, int64(len(b)))) && readCached(f.r, b, at)
}

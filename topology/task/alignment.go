package task

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/watermark"
)

// ahead is how much a source has read beyond the event time of its alignment group's slowest partition. It counts bytes and not
// time, because bytes are what open windows cost, and inputs may cover different years.
type ahead struct {
	fetches []fetchSize // already processed, oldest first
	bytes   int         // of these
	reading int         // bytes of the fetch that is being processed
	slowest watermark.Slowest
	since   time.Time // when bytes passed the limit
}

// fetchSize is the size of a fetch, and the newest event time after processing it.
type fetchSize struct {
	newestMs int64
	bytes    int
}

// maxFetchSizes is the largest number of parts into which the limit is divided.
const maxFetchSizes = 64

// processed notes that the last fetch of an input is done.
func (c *Core) processed(in *inputPartition) {
	a := &in.ahead
	if a.reading == 0 {
		return
	}
	f := fetchSize{c.newestOf(in), a.reading}
	if last := len(a.fetches) - 1; last >= 0 && a.fetches[last].bytes < c.cfg.MaxAheadBytes/maxFetchSizes {
		f.bytes, a.fetches = f.bytes+a.fetches[last].bytes, a.fetches[:last]
	}
	a.fetches, a.bytes, a.reading, a.since = append(a.fetches, f), a.bytes+a.reading, 0, c.now
}

// align drops the fetches that the slowest partition has caught up with. That partition's task never pauses, so the group always
// makes progress.
func (a *ahead) align(c *Core, slowest watermark.Slowest) {
	a.slowest = slowest
	if slowest.Sub == c.sub.ID && slowest.Hold.Partition == c.cfg.ID.Partition {
		slowest.TimeMs = watermark.Never
	}
	a.fetches = slices.DeleteFunc(a.fetches, func(f fetchSize) bool {
		if f.newestMs > slowest.TimeMs {
			return false
		}
		a.bytes -= f.bytes
		return true
	})
}

// tooFarAhead reports whether an input is not fetched until others have caught up.
func (c *Core) tooFarAhead(in *inputPartition) bool { return in.ahead.bytes > c.cfg.MaxAheadBytes }

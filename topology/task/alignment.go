package task

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/watermark"
)

// ahead is how much a source has read beyond the event time of the slowest partition of its group. It counts in bytes, not in time:
// bytes are what open windows cost, and inputs may cover different years.
type ahead struct {
	fetches []fetchSize // that are processed, oldest first
	bytes   int         // of these
	reading int         // bytes of the fetch that is being processed
	slowest watermark.Slowest
	since   time.Time // when bytes passed the limit
}

// fetchSize is the bytes of a fetch, and the newest event time behind it.
type fetchSize struct {
	newestMs int64
	bytes    int
}

// maxFetchSizes is into how many parts the limit is cut at most.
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

// align forgets what the slowest partition has caught up with. Its own task never pauses, so the group always goes on.
func (a *ahead) align(c *Core, slowest watermark.Slowest) {
	if a.slowest = slowest; slowest.Sub == c.sub.ID && slowest.Hold.Partition == c.cfg.ID.Partition {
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

package storage

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
)

const (
	slowGroup = time.Second      // a group that takes the disk longer is slow
	slowQuiet = time.Minute      // between two lines in the log
	slowLasts = 30 * time.Second // how long a slow group is told of
)

// DiskWatch hears of each group of writes, counts it, and says when the disk is slow. It is safe for
// concurrent use.
type DiskWatch struct {
	metrics *observe.Metrics
	log     *slog.Logger
	now     func() time.Time

	mu     sync.Mutex // taken for slow groups only
	last   time.Time  // a slow group
	logged time.Time
	what   string
}

// NewDiskWatch returns a watch for Config.Disk.
func NewDiskWatch(m *observe.Metrics, log *slog.Logger, now func() time.Time) *DiskWatch {
	return &DiskWatch{metrics: m, log: log, now: now}
}

// observer is that of the log store: what counts, and d.
func (d *DiskWatch) observer() engine.Observer {
	o := d.metrics.Engine()
	count := o.Committed
	o.Committed = func(c state.Class, rows int, bytes int64, took time.Duration) {
		count(c, rows, bytes, took)
		d.committed(c, bytes, took)
	}
	return o
}

func (d *DiskWatch) committed(c state.Class, bytes int64, took time.Duration) {
	if took < slowGroup {
		return
	}
	d.metrics.SlowGroup(c)
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = now
	d.what = fmt.Sprintf("the disk is slow: it took %s for %d bytes of class %s", took.Round(time.Millisecond), bytes, c)
	if !d.logged.IsZero() && now.Sub(d.logged) < slowQuiet {
		return
	}
	d.logged = now
	d.log.Warn("disk slow", "class", c.String(), "took", took, "bytes", bytes)
}

// Notes says that the disk is slow while it is.
func (d *DiskWatch) Notes() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last.IsZero() || d.now().Sub(d.last) > slowLasts {
		return nil
	}
	return []string{d.what}
}

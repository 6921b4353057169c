package stream

// A quota charges the publisher of a schedule once, for its own bytes. A schedule that repeats, or copies a source, writes more than
// that. So the messages of those share one token bucket for each stream, and no round begins while that is empty.

import (
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// MaxFiringRate is the bytes per second that the schedules of a stream write on average, beyond what their publishers have sent.
const MaxFiringRate = 1 << 20

const (
	firingBurst       = time.Minute // the bucket holds what the rate gives in this time
	throttledReported = time.Minute
)

type firingRate struct {
	emptyUntil  time.Time
	waited      bool // since the last round
	reportUntil time.Time
}

func (c *Core) withinFiringRate() bool {
	r := &c.scheduling.rate
	within := c.due(r.emptyUntil)
	r.waited = r.waited || !within
	return within
}

// chargeFiring takes the bytes of a firing's message from the bucket.
func (c *Core) chargeFiring(f *firing, message *record.Record) {
	if f.content == f.offset && string(header(message, nats.HeaderScheduleNext)) == nats.SchedulePurge {
		return
	}
	r := &c.scheduling.rate
	if full := c.now.Add(-firingBurst); r.emptyUntil.Before(full) {
		r.emptyUntil = full
	}
	r.emptyUntil = r.emptyUntil.Add(time.Duration(record.RecordSize(message)) * time.Second / MaxFiringRate)
}

// noteThrottling is for a round that begins. Occurrences are at least a second apart, so a shorter wait merges none.
func (c *Core) noteThrottling(due []firing) {
	r := &c.scheduling.rate
	if r.waited && len(due) > 0 && c.wall.Sub(time.UnixMilli(due[0].dueMs)) >= time.Second {
		r.reportUntil = c.now.Add(throttledReported)
	}
	r.waited = false
}

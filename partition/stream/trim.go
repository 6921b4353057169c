package stream

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// trimEvery is the minimum time between two moves of the log start, except for purges. It is also the minimum time that a removed
// record stays in the log, for a reader to which it was just delivered.
const trimEvery = time.Second

// trimmer moves the log start past the records that the stream has removed.
type trimmer struct {
	keep     record.Offset // no incarnation needs the records before it
	to       record.Offset // of the next trim; 0: none
	at       time.Time     // and when
	inFlight record.Offset
	done     record.Offset
	purged   record.Offset // a client has asked for the trim up to here
	again    retry
}

func (t *trimmer) busy() bool { return t.to > 0 || t.inFlight > 0 }

func (t *trimmer) saved(keep record.Offset, purged bool) {
	t.keep = keep
	if purged {
		t.to, t.at, t.purged = keep, time.Time{}, keep
	}
}

// ownsLog reports whether the log start follows the stream. It does not without config.Stream, nor where the topic's compaction
// is stricter than the stream's own limit: the index drops a record as soon as it has a successor, but the log must keep it for
// its consumers for min.compaction.lag.ms. The start of a mirrored log follows its original.
func (c *Core) ownsLog() bool {
	return c.settings.Stream != nil && !c.settings.Mirrored && c.settings.Limits.MaxPerSubject == max(c.settings.Stream.MaxPerSubject, 0)
}

// trim leaves a log that the stream does not own to its topic's retention, unless a client has purged it.
func (c *Core) trim() {
	t := &c.trimmer
	if c.saved() {
		t.keep = c.index.Keep()
	}
	t.done = max(t.done, c.view.LogStart)
	if t.to <= t.done {
		t.to = 0
	}
	if t.to == 0 && t.inFlight == 0 && t.keep > t.done && c.ownsLog() {
		t.to, t.at = t.keep, c.now.Add(trimEvery)
	}
	if t.to > 0 && t.inFlight == 0 && c.due(t.at) && c.due(t.again.at) {
		c.out.Trim, t.inFlight, t.to = t.to, t.to, 0
		for _, s := range c.unindexed.queues {
			s.q.Purged(t.purged)
		}
	}
}

func (c *Core) onTrimmed(err error) {
	t := &c.trimmer
	if err == nil {
		t.done, t.again = max(t.done, t.inFlight), retry{}
		for _, s := range c.unindexed.queues { // the next incarnation would not know of the purge
			s.q.Trim(c.wall, t.inFlight)
			c.touch(s)
		}
	} else {
		t.to = max(t.to, t.inFlight)
		t.again.failed(c.now)
	}
	t.inFlight = 0
}

package stream

import (
	"cmp"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// What one Step adds to the index, at most.
const (
	fetchBytes   = 1 << 20
	blocksAtOnce = 16 // from the cache
)

// follower is the state of feeding the log into the index.
type follower struct {
	loading, rowsLoaded bool
	indexWanted         bool          // by a request or a stored queue
	goal                record.Offset // the index is built when it reaches this offset

	// Compaction removes a record in favor of a newer one, which the index may not have yet. Until the index reaches this offset,
	// it may miss a subject.
	wholeAt record.Offset

	boundary record.Offset // the end of an append, at which the index stops for one Step; see boundary.go

	fetching   bool
	fetchFrom  record.Offset
	fetchSince time.Time
	again      retry // of the load, then of the fetch
	trouble    error // of their last attempt
}

func (c *Core) load() {
	if !c.rowsLoaded && !c.loading && c.due(c.again.at) {
		c.loading, c.out.Load = true, true
	}
}

func (c *Core) onLoaded(in Loaded) {
	c.loading, c.trouble = false, in.Err
	switch {
	case !in.View.Leads || fault.CodeOf(in.Err) == fault.FencedLeaderEpoch:
		c.stop(c.deposed())
	case in.Err != nil:
		c.again.failed(c.now)
	default:
		c.again = retry{}
		c.see(in.View)
		if err := cmp.Or(c.saver.sort(in.Rows), c.deletions.restore(in.Rows), c.positions.restore(in.Rows)); err != nil {
			c.stop(fmt.Errorf("read the rows of %s: %w", c.name, err))
			return
		}
		c.positions.rowless = len(in.Rows) == 0 && in.View.End > 0
		c.checkPositions()
		if err := c.restoreQueues(queue.StoredUnindexed); err != nil {
			c.stop(err)
		}
		c.rowsLoaded, c.indexWanted = true, c.indexWanted || len(c.saver.loaded) > 0
	}
}

func (c *Core) beginIndex() {
	x, err := index.New(index.Options{
		Topic: c.topic, Prefix: c.settings.Prefix, Limits: c.settings.Limits, Start: c.view.LogStart, End: c.view.LastStable, Open: c.cache,
		MaxSubjects: c.settings.maxSubjects(), StoresGaps: c.settings.StoresGaps, StoresRollups: c.settings.StoresRollups,
		LateRollups: c.rules().LateRollups,
	}, rowsOf(c.saver.index))
	if err != nil {
		c.stop(fmt.Errorf("read the rows of %s: %w", c.name, err))
	}
	c.index, c.goal = x, c.view.LastStable
	c.scheduling.bySubject, c.scheduling.order, c.scheduling.changes, c.scheduling.bad = nil, nil, nil, nil
	c.scheduling.nameBytes = 0
}

// reindex rebuilds the index, for settings that it cannot apply in place. The queues pause meanwhile.
func (c *Core) reindex() {
	if c.serving {
		c.tend()
		for _, name := range c.names {
			for s := c.queues[name]; len(s.takers) > 0; {
				c.giveUp(s.takers[0])
			}
		}
		c.trackBounds()
		c.countEvicted()
		c.gatherIndex()
	}
	if c.index.Err() != nil {
		return // the incarnation ends with this Step
	}
	c.republishing.from = max(c.republishing.from, c.index.End())
	c.Close()
	c.serving, c.out.Recall = false, c.fetching
	c.beginIndex()
}

// follow brings the index up to date with what is known, and requests more.
func (c *Core) follow() {
	if c.index == nil && c.rowsLoaded && c.wantsIndex() && !c.awaitsSkip() {
		c.beginIndex()
		c.beginRepublishing()
	}
	if c.index == nil {
		return
	}
	c.missUnseen()
	if c.view.LogStart > max(c.index.End(), c.positions.through) {
		c.doubtPositions()
	}
	c.index.Trim(c.view.LogStart)
	usesCache := !c.rules().AllowSchedules // see schedules.go
	for n := 0; usesCache && !c.serving && !c.fetching && c.index.End() < c.goal && c.foldMaySkipBlock() && c.index.Load(c.wall); n++ {
		if n == blocksAtOnce {
			c.wakeAt(c.now)
			return
		}
	}
	if !c.serving && c.index.End() >= c.goal {
		c.open()
	}
	if c.serving {
		c.expire()
		c.pub.indexed(c.index.End())
	}
	if !c.fetching && c.due(c.again.at) {
		c.fetching, c.fetchFrom, c.fetchSince = true, c.index.End(), c.now
		c.out.Fetch = &Fetch{From: c.fetchFrom, MaxBytes: fetchBytes}
	}
}

// maxExactQueues bounds the queues that are told of each record that has expired while no incarnation ran, since that takes one Step.
// More queues count those records by range.
const maxExactQueues = 100

func (c *Core) applyLimits() {
	c.index.SetLimits(c.settings.Limits)
	c.index.Expire(c.wall)
}

// open ends the building of the index.
func (c *Core) open() {
	if len(c.names)+len(c.saver.loaded) > maxExactQueues {
		c.applyLimits()
	}
	for _, name := range c.names { // unindexed ones, and all after reindex
		s := c.queues[name]
		s.q.CountUnobserved(c.wall)
		if !s.dormant {
			s.q.Resync(c.wall)
			c.trimToIndex(s.q)
		}
		if c.settings.Stream != nil {
			c.moveToIndex(s)
		}
		c.touch(s)
	}
	if err := c.restoreQueues(func([]state.StateRow) bool { return true }); err != nil {
		c.stop(err)
		return
	}
	c.index.Observe(observer{c})
	c.applyLimits() // so that the queues count what has expired while no incarnation ran
	c.serving = true
	c.dropDueRows()
	c.recoverPositions()
	c.beginRetention()
}

// expire removes expired records. It runs before every request, so only a stream that frees space or writes markers needs a timer
// for it.
func (c *Core) expire() {
	c.index.Expire(c.wall)
	held := c.ownsLog() && c.index.Keep() < c.index.First() // by message ids
	if at, ok := c.index.NextExpiry(); ok && (held || c.settings.Stream.Tended()) {
		soonest := c.now.Add(trimEvery)
		if c.settings.Limits.Markers {
			soonest = c.now.Add(markEvery)
		}
		if at = c.own(at); at.Before(soonest) {
			at = soonest
		}
		c.wakeAt(at)
	}
}

func (c *Core) onFetched(in Fetched) {
	c.fetching = false
	c.see(in.View)
	if c.index == nil || c.fetchFrom > c.index.End() { // for the index before reindex
		return
	}
	before := c.index.End()
	c.trouble = in.Err
	if in.Err == nil {
		c.trouble = c.add(c.upToBoundary(in.Batches))
	}
	c.dropUnwanted()
	if !c.serving && fault.CodeOf(in.Err) == fault.CorruptRecord { // clients would time out before they learn the reason
		for _, w := range c.waiters {
			c.refuse(w, fault.New(fault.CorruptRecord, "the stream of %s cannot index its log: %w", c.name, in.Err))
		}
	}
	switch waited := c.now.Sub(c.fetchSince) >= retryBackoff.Max; {
	case c.index.End() > c.fetchFrom && (c.trouble == nil || c.index.End() > before), c.view.LogStart > c.fetchFrom, waited:
		c.again = retry{}
	default:
		c.again.failed(c.now)
	}
}

func (c *Core) add(batches [][]byte) error {
	end := c.index.End()
	return eachRecord(batches, c.addRecord, func(b record.Batch) {
		if b.BaseOffset() > end || !b.Control() && record.Offset(b.Count()) <= b.LastOffset()-b.BaseOffset() {
			c.wholeAt = c.view.LastStable
		}
		c.foldBatch(end, b)
		c.index.Advance(b.LastOffset() + 1)
		end = c.index.End()
	})
}

// addRecord gives the next stable record to the index, and to the features that need more of it than the index keeps.
func (c *Core) addRecord(r *record.Record) {
	c.foldCopy(r)
	rules := c.rules()
	counts, republishes := c.serving && rules.AllowCounter, c.republishes() && r.Offset >= c.republishing.from
	if !counts && !republishes && !rules.AllowSchedules || r.Offset < c.index.End() {
		c.index.Add(c.wall, r)
		return
	}
	subject, previous := c.subjectOf(r), uint64(0)
	if records, last := c.index.Subject(subject); records > 0 {
		previous = sequence(last)
		delete(c.totals.at, last)
	}
	c.index.Add(c.wall, r)
	if counts {
		c.totals.learn(r)
	}
	if republishes {
		c.republish(r, subject, previous)
	}
	if rules.AllowSchedules {
		c.followSchedules(r, subject)
	}
}

// eachRecord visits the records of fetched batches, and calls passed after those of each batch.
func eachRecord(batches [][]byte, visit func(*record.Record), passed func(record.Batch)) error {
	var reader record.Reader
	var r record.Record
	for _, rest := range batches {
		for len(rest) > 0 {
			b, behind, err := record.Next(rest)
			if err != nil {
				return err
			}
			rest = behind
			if !b.Control() && b.Count() > 0 {
				if err = reader.Open(b, 0); err == nil {
					for reader.Next(&r) {
						visit(&r)
					}
					err = reader.Err()
				}
			}
			if err != nil {
				return fmt.Errorf("read the batch at offset %d: %w", b.BaseOffset(), err)
			}
			passed(b)
		}
	}
	return nil
}

// onMissing takes records that a read has not found. Without compaction they are lost, or erased, which checkRemove has counted.
func (c *Core) onMissing(offsets []record.Offset) {
	var lost int64
	var end record.Offset
	for _, o := range offsets {
		if c.serving && c.index.Remove(o) && !c.settings.Compacted && !c.deletions.endsWith(o) {
			lost, end = lost+1, max(end, o+1)
		}
	}
	c.noteDeletion(lost, end, "")
}

// notYet returns the error for a request that cannot wait any longer, with the stream's progress.
func (c *Core) notYet() error {
	doing, hint := "is loading its queues", "it goes on with that: try again in a moment"
	switch {
	case c.index == nil:
	case c.serving && c.sweeping:
		doing = fmt.Sprintf("is removing the records that no queue needs, and is at offset %d of %d", c.swept, c.index.End())
	default:
		doing = fmt.Sprintf("is reading its log, and is at offset %d of %d", c.index.End(), c.view.LastStable)
	}
	if c.trouble != nil {
		doing, hint = fmt.Sprintf("%s; the last try has failed (%v)", doing, c.trouble), "try again, and look at `millstream cluster health`"
	}
	return fault.New(fault.RequestTimedOut, "the stream of %s %s", c.name, doing).WithHint("%s", hint)
}

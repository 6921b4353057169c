package task

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// inputPartition is where the task reads one of its source topics.
type inputPartition struct {
	source *plan.Node
	chain  plan.Chain

	topicID   record.TopicID // of the topic that position refers to; zero: not known
	clusterID string

	there     bool          // the topic has this partition
	position  record.Offset // the first record that is not processed
	committed record.Offset // as acknowledged; NotCommitted where nothing has been
	finished  record.Offset // committed, or a record before it that waited for a call then
	needed    record.Offset // the same without messages that wait in a store
	dirty     bool          // position is worth a commit
	trimmed   record.Offset // asked to be trimmed before
	skips     []Span        // records that are passed
	noted     string        // what of skips is stored with committed
	noting    string        // the same of the commit that is on its way
	end       record.Offset // behind the newest record that is known to be there
	readable  record.Offset // the same without open transactions, as of the last fetch
	truncated bool          // see rewinding
	bounded   bool          // no record is read from to on
	to        record.Offset

	mustCommit bool // the group does not have the first position yet; see guardOffsets

	time    inputTime
	gate    gate
	ahead   ahead
	waiting bool // head waits for a table

	siblings   int  // partitions of the topic when the task started; 0: not known
	partitions int  // of the topic, where keys are checked; else 0
	misplaced  bool // a key was in another partition than that of its hash

	growth *growthWatch // nil: keys are not sampled
	order  keyOrder

	asked   bool // a Fetch is on its way
	pause   pause
	reset   bool     // a fetch was out of range: look again where the log begins
	chunks  [][]byte // fetched and not cut yet
	batch   record.Batch
	reader  record.Reader // over batch
	reading bool          // batch is being read
	head    record.Record // the next record, where hasHead
	hasHead bool
	headMs  int64     // the event time of head
	idle    time.Time // since when the others wait for records of this one; zero: they do not
	again   time.Time // head is not tried again before
	release func()

	fetchBytes int // asked for, and then received
	untilProbe int // records; see prefetch.go

	continuations []continuation // what is left to do for head
}

// drop forgets what is fetched and not processed.
func (in *inputPartition) drop() {
	in.chunks, in.batch, in.reading, in.hasHead = nil, nil, false, false
	in.reader, in.head, in.continuations = record.Reader{}, record.Record{}, nil
	if in.release != nil {
		in.release()
		in.release = nil
	}
}

func (in *inputPartition) empty() bool { return in.batch == nil && len(in.chunks) == 0 }

func (c *Core) locate() {
	c.effects.Locate = &Locate{
		Topics: c.sub.SourceTopics(), Partition: c.cfg.ID.Partition,
		First: c.phase == phaseLocating && c.located.last == 0,
	}
}

// retryLocate asks again where the pause after a failure is over.
func (c *Core) retryLocate() {
	if c.located.until.IsZero() || !c.located.over(c.now) {
		return
	}
	c.located.until = time.Time{}
	if c.phase == phaseLocating || c.phase == phaseRunning {
		c.locate()
	}
}

func (c *Core) takeLocated(a Located) error {
	if c.phase != phaseLocating && c.phase != phaseRunning {
		return nil
	}
	if a.Err != nil {
		if !retryable(a.Err) {
			return fmt.Errorf("locate inputs of task %s: %w", c.cfg.ID, a.Err)
		}
		c.cfg.Observer.Retried(c.cfg.ID, "locate", a.Err)
		c.located.begin(c.now)
		return nil
	}
	c.located = pause{}
	if c.phase == phaseLocating {
		a.Positions = c.guardOffsets(a.Positions)
		if err := c.resume(a.Positions); err != nil {
			return err
		}
	}
	for _, p := range a.Positions {
		i := c.inputOf(p.Topic)
		if i < 0 {
			continue
		}
		if c.phase == phaseLocating {
			c.beginInput(c.inputs[i], p)
			c.bound(c.inputs[i], p)
			c.watchKeys(c.inputs[i], p.Partitions)
			c.watchGrowth(c.inputs[i], p)
			c.keepKeyOrder(c.inputs[i], p)
		} else if c.inputs[i].reset {
			c.resetPosition(c.inputs[i], p)
		} else {
			c.inputs[i].end = max(c.inputs[i].end, p.End)
		}
	}
	if c.phase == phaseRunning {
		if isMissing := slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return in.reset }); isMissing {
			c.located.begin(c.now) // its topic may be created again
		}
		c.idle.confirm()
		return nil
	}
	c.phase = phaseRunning
	c.cfg.Observer.Running(c.cfg.ID)
	if c.paused {
		c.cfg.Observer.Paused(c.cfg.ID, true)
	}
	if c.view = NewView(c.stores.disk, c.stores.memory); c.cfg.Publish != nil {
		c.cfg.Publish(c.view)
	}
	c.begin()
	if err := c.inst.Init(); err != nil {
		return err
	}
	if c.initCalls(); c.mailbox != nil {
		c.beginMailbox()
	}
	if err := cmp.Or(c.notePending(), c.stores.lost); err != nil {
		return c.loseStores(err)
	}
	return nil
}

// resume brings rows and stream time to what the committed positions say.
func (c *Core) resume(committed []Position) error {
	if err := c.unstage(committed); err != nil {
		return c.loseStores(err)
	}
	if c.cfg.Shared {
		if err := c.distrustMark(committed); err != nil {
			return err
		}
	}
	c.resumeTime(committed)
	c.resumeDrops(committed)
	return c.refillChangelogs()
}

// inputOf is the index of the input that reads a topic, or -1.
func (c *Core) inputOf(topic string) int {
	return slices.IndexFunc(c.inputs, func(in *inputPartition) bool { return in.source.Topic == topic })
}

// begin takes the first position. One that was chosen because there is no committed offset is worth a commit
// where it would not be chosen again: records between now and a restart would otherwise never be read. Where the
// rows are further than the commit, as the mark beside them says, that counts, unless the topic is another one
// now: everything before it is acknowledged.
func (in *inputPartition) begin(p Position, m mark) {
	in.there, in.end, in.siblings, in.topicID = true, p.End, p.Partitions, p.TopicID
	in.committed = p.Committed
	in.finished = Finished(p.Note, p.Committed)
	in.noted = encodeTimes(decodeTimes(p.Note)) + encodeOpen(decodeSkips(p.Note), in.finished, p.Committed)
	in.dirty = len(in.skips) > 0 // told before the position was known
	for _, s := range decodeSkips(p.Note) {
		in.skips = addSpan(in.skips, s)
	}
	at, marked := m.inputs[p.Topic]
	switch {
	case marked && at > p.Committed && at >= p.Start && at <= p.End:
		in.position, in.dirty = at, true
	case p.Committed != NotCommitted:
		in.position = p.Committed
	case in.source.Start == plan.StartLatest:
		in.position, in.dirty = p.End-p.Pending, true
	default:
		in.position = p.Start
	}
	if id := m.ids[p.Topic]; marked && at == in.position && len(id) == len(in.topicID) {
		in.topicID = record.TopicID(id) // the first fetch finds out if the topic has been created again
	}
}

// resetPosition goes on where the log still is, in the way the source says. A position that is in range after
// all is kept: the leader that refused it may not have known the end yet.
func (c *Core) resetPosition(in *inputPartition, p Position) {
	in.reset, in.end = false, p.End
	if p.Start <= in.position && in.position <= p.End {
		in.pause.begin(c.now)
		return
	}
	to := p.Start
	if in.source.Start == plan.StartLatest {
		to = p.End - p.Pending
	}
	c.moveTo(in, to, p.End)
}

// fetch asks for more where everything fetched is processed and the outbox has room. Where a start at the
// latest record is not committed yet it waits for that.
func (c *Core) fetch() {
	if c.out.full() || c.anchoring() {
		return
	}
	for i, in := range c.inputs {
		if !in.there || in.asked || in.reset || c.rewinding(i) || !in.empty() || !in.pause.over(c.now) || in.reached() {
			continue
		}
		if c.processed(in); c.tooFarAhead(in) {
			continue
		}
		in.asked, in.fetchBytes = true, c.buffers.fetchBytes
		in.pause.until = time.Time{}
		c.effects.Fetch = append(c.effects.Fetch, Fetch{
			Topic: in.source.Topic, TopicID: in.topicID, Partition: c.cfg.ID.Partition,
			From: in.position, MaxBytes: in.fetchBytes, InKeyOrder: in.order.isKept,
		})
	}
}

// anchoring reports whether a start at the latest record waits for its first commit.
func (c *Core) anchoring() bool {
	return slices.ContainsFunc(c.inputs, func(in *inputPartition) bool {
		return in.there && in.committed == NotCommitted && in.source.Start == plan.StartLatest
	})
}

func (c *Core) takeFetched(a Fetched) error {
	if l := c.changelogs.byTopic(a.Topic); l != nil {
		return c.takeRestored(l, a)
	}
	i := c.inputOf(a.Topic)
	must(i >= 0, "task %s fetched topic %s, which it does not read", c.cfg.ID, a.Topic)
	in := c.inputs[i]
	must(in.asked, "task %s fetched %s without asking", c.cfg.ID, a.Topic)
	in.asked = false
	in.release = a.Release
	if c.phase != phaseRunning {
		in.drop()
		return nil
	}
	in.followTopic(a)
	if a.Err != nil {
		in.drop()
		return c.fetchFailed(in, a.Err)
	}
	if in.readable = cmp.Or(a.Stable, in.end); c.takeOrder(in, a) {
		return nil
	}
	if a.Derived && !in.time.Derived {
		in.time.Derived, in.time.unordered, c.surveys.settled = true, true, false
	}
	if in.chunks = a.Batches; len(a.Batches) == 0 {
		in.fetchedNothing(c.now, a.Stable)
		return nil
	}
	in.pause, in.end, in.fetchBytes = pause{}, max(in.end, a.End), 0
	for _, chunk := range a.Batches {
		in.fetchBytes += len(chunk)
		if in.time.Aligned && !in.time.Derived && a.Limit == 0 {
			in.ahead.reading += len(chunk)
		}
	}
	return nil
}

// fetchedNothing takes an answer without batches. Nobody waits for the records of a transaction that takes long; those before stable
// are there, and the broker has only not sent them.
func (in *inputPartition) fetchedNothing(now time.Time, stable record.Offset) {
	in.drop()
	if in.end = max(in.position, stable); in.position < stable {
		in.pause.begin(now)
	} else {
		in.pause = pause{}
	}
}

func (c *Core) fetchFailed(in *inputPartition, err error) error {
	var lost *TruncationError
	switch {
	case errors.As(err, &lost):
		in.truncated = true
		c.moveTo(in, lost.At, lost.End)
	case fault.CodeOf(err) == fault.OffsetOutOfRange:
		in.reset = true
		c.locate()
	case retryable(err) && fault.CodeOf(err) != fault.CorruptRecord: // damage stays
		in.pause.begin(c.now)
	default:
		if !in.leap() {
			return c.recordError(in, in.position, err)
		}
	}
	c.cfg.Observer.Retried(c.cfg.ID, "fetch", err)
	return nil
}

// nextInput returns the input whose next record is the oldest, and the highest time up to which no other one
// has an older record. It is nil where there is nothing to process, or where an input is known to have records
// that are not here yet and might be older.
func (c *Core) nextInput() (next *inputPartition, until int64) {
	for _, in := range c.inputs {
		if c.offers(in) && !in.hasHead {
			return in, 0 // damage, which run meets again and reports
		}
	}
	if c.surveys.round > 0 {
		c.passMarks()
	}
	for _, in := range c.inputs {
		in.waiting = c.awaitedTable(in) != nil
	}
	for _, in := range c.inputs {
		offered := in.hasHead && !in.waiting && (c.inOrder || !c.now.Before(in.again))
		if offered && (next == nil || in.headMs < next.headMs) && !c.behindWaiting(in) {
			next = in
		}
	}
	if next == nil || c.now.Before(next.again) || c.inOrder && c.waits() || c.awaitsFirstSurvey() {
		return nil, 0
	}
	return next, c.olderThanOthers(next)
}

// offers reports whether in has a record to process, or bytes that turned out not to be any.
func (c *Core) offers(in *inputPartition) bool {
	if in.empty() || !c.inOrder && c.now.Before(in.again) {
		return false
	}
	return c.peek(in) != nil || in.hasHead
}

// waits reports whether an input that has nothing to offer holds up the others.
func (c *Core) waits() bool {
	waits := false
	for _, in := range c.inputs {
		switch {
		case !in.there, in.source.Follows, in.reached(), in.order.isHeld:
		case in.hasHead:
			in.idle = time.Time{}
		case in.position < in.end:
			waits = true
		default:
			if in.idle.IsZero() {
				in.idle = c.now
			}
			waits = waits || c.now.Before(in.idle.Add(c.cfg.MaxTaskIdle))
		}
	}
	return waits
}

// olderThanOthers is the highest time of a record of in that comes before the next record of every other input.
// Of records with the same time that of the first input goes first.
func (c *Core) olderThanOthers(in *inputPartition) int64 {
	until, before := int64(math.MaxInt64), true
	for _, other := range c.inputs {
		switch {
		case other == in:
			before = false
		case !other.hasHead:
		case other.headMs < in.headMs: // it waits, and is looked at again behind this record
			if !in.time.unordered && !in.time.Lookup {
				until = min(until, in.headMs)
			}
		case before && other.headMs > in.headMs:
			until = min(until, other.headMs-1)
		default:
			until = min(until, other.headMs)
		}
	}
	return until
}

// wake is when the input has something to do by itself.
func (in *inputPartition) wake(c *Core) time.Time {
	at := in.pause.until
	if in.hasHead && c.now.Before(in.again) {
		soonest(&at, in.again)
	}
	if idle := in.idle.Add(c.cfg.MaxTaskIdle); !in.idle.IsZero() && !in.hasHead && c.now.Before(idle) {
		soonest(&at, idle)
	}
	return at
}

// peek makes head the next record to process, unless nothing is left, and headMs its time. Its error is damage.
func (c *Core) peek(in *inputPartition) error {
	if in.hasHead {
		return nil
	}
	if in.reached() {
		in.drop()
		return nil
	}
	if err := in.read(c.buffers.batchBytes); err != nil || !in.hasHead {
		return err
	}
	if in.bounded && in.head.Offset >= in.to {
		in.reach()
		return nil
	}
	in.headMs = in.head.TimestampMs
	if timed, ok := in.chain.(plan.Timed); ok && c.inOrder && (in.skips == nil || !in.skipped(in.head.Offset)) {
		c.current, c.raw = in, &in.head // whom a panic of the user's function is about
		in.headMs = timed.EventTime(&in.head)
		c.current, c.raw = nil, nil
	}
	return nil
}

// read makes head the next record to process, unless nothing is left. It decompresses about most bytes at a time. Its error is damage.
func (in *inputPartition) read(most int) error {
	for !in.hasHead {
		if err := in.cut(); err != nil || in.batch == nil {
			return err
		}
		if !in.reading {
			if err := in.reader.OpenWithin(in.batch, most); err != nil {
				return err
			}
			in.reading = true
		}
		for !in.hasHead && in.reader.Next(&in.head) {
			in.hasHead = in.head.Offset >= in.position
		}
		if in.hasHead {
			break
		}
		if err := in.reader.Err(); err != nil {
			return err
		}
		in.passed(in.batch.LastOffset() + 1) // compaction may have removed the last ones
		in.batch, in.reading = nil, false
	}
	return nil
}

// cut makes batch the next one that holds records to process. Batches are checked here, where they are
// decoded.
func (in *inputPartition) cut() error {
	for in.batch == nil {
		if len(in.chunks) == 0 {
			in.drop()
			return nil
		}
		if len(in.chunks[0]) == 0 {
			in.chunks = in.chunks[1:]
			continue
		}
		b, rest, err := record.Next(in.chunks[0])
		if err != nil {
			return err
		}
		if err := b.Check(); err != nil {
			return err
		}
		in.chunks[0] = rest
		switch {
		case b.LastOffset() < in.position: // the log gives whole entries, which may begin earlier
		case in.stopsBefore(b):
			in.chunks = nil
		case b.Control():
			in.passed(b.LastOffset() + 1)
		default:
			in.batch = b
		}
	}
	return nil
}

func (in *inputPartition) passed(next record.Offset) {
	in.position, in.dirty = next, true
}

// run processes records of in up to a time, until there are no more or there is no room for what they write.
func (c *Core) run(in *inputPartition, until int64) error {
	for c.room() || c.mustTakeHugeRecord(in) {
		if err := c.peek(in); err != nil {
			if in.leap() {
				return nil
			}
			return c.recordError(in, in.position, err)
		}
		if !in.hasHead || in.headMs > until || len(in.gate.tables) > 0 && c.awaitedTable(in) != nil {
			return nil
		}
		c.current, c.raw = in, &in.head
		c.begin()
		if c.tracer.busy && len(in.continuations) == 0 {
			c.follow(in)
		}
		var err error
		if in.skips != nil && in.skipped(in.head.Offset) {
			in.continuations, err = nil, c.undone(c.letGo(in))
		} else {
			err = c.processAndPrefetch(in)
		}
		c.current, c.raw = nil, nil
		if c.tracer.present != nil {
			c.leave(err)
		}
		if err != nil {
			if retry, ok := err.(*plan.RetryError); ok {
				in.again = c.now.Add(retry.After)
				return nil
			}
			return err
		}
		if len(in.continuations) > 0 {
			in.dirty = true
			return nil
		}
		if c.taken++; in.growth != nil {
			c.checkGrowth(in, in.head.Offset, in.head.Key)
		}
		if in.order.stale.From > 0 && in.order.stale.Finds(&in.head, c.wall()) {
			c.drop(in.source, whyReordered, nil)
		}
		if in.partitions > 0 && (in.growth == nil || in.head.Offset >= in.growth.grownAt) {
			c.checkKey(in)
		}
		in.passed(in.head.Offset + 1)
		in.hasHead = false
	}
	return nil
}

package task

import (
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// Core is the state machine of one task. One goroutine at a time.
type Core struct {
	cfg     Config
	sub     *plan.Sub
	inst    plan.Instance
	inputs  []*inputPartition // one per source, in the order of Sub.Sources
	out     *outbox
	commits committer
	tally   tally
	drops   dropCounter
	tracer  tracer
	buffers buffers

	transacts bool // its commits are transactions
	takeOver  takeOver

	stores     *stores
	view       *View // nil until it runs
	changelogs changelogs
	globals    globalWait
	loaded     mark             // that stood beside the rows on disk
	restoredMs int64            // highest time of a restored record, in milliseconds
	movedBy    plan.TimedRecord // the record that moved stream time in an earlier life
	opening    pause            // before the rows are opened again
	openBy     time.Time        // when that is given up
	trimDue    time.Time
	tail       mailboxTail

	calls      plan.Calls      // nil where no operator makes any
	mailbox    mailboxInstance // nil unless the task runs actors
	rejections rejections
	callsBy    time.Time     // until when a graceful stop waits for them
	resumed    record.Record // the input record of a result: scratch

	phase   phase
	standby bool          // it never gets beyond restoring, and has no operators
	paused  bool          // no record is taken and none is asked for
	now     time.Time     // by the node's own clock; see wall
	ahead   time.Duration // see SetClock
	step    bool          // a Step runs, or one panicked
	failure error         // what the task stops for, once it is drained
	drainBy time.Time
	effects Effects

	inOrder   bool            // records are taken by time over all inputs, as far as these are known to have any
	current   *inputPartition // whose record is being processed
	raw       *record.Record  // that record
	from      origin          // of what Send was last called with: scratch
	idle      idleness
	time      eventTime
	surveys   surveys
	joins     JoinObserver // nil: nobody counts
	finishing finishing
	taken     int   // records of this Step
	cut       bool  // this Step was interrupted
	located   pause // between Locates that failed
}

type phase uint8

const (
	phaseNew       phase = iota
	phaseFencing         // earlier lives may still write to the changelogs
	phaseOpening         // the rows on disk are not open yet
	phaseRestoring       // rows are missing
	phaseLocating        // positions are not known yet
	phaseRunning
	phaseDraining // no record is processed any more; outputs and offsets are still on their way
	phaseStopped
)

// New makes a task; it begins with Step(Open{}). It constructs the processors but does not Init them.
func New(cfg Config) (*Core, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("make task %s: %w", cfg.ID, err)
	}
	c := &Core{cfg: cfg.withDefaults(), sub: cfg.Graph.Subs[cfg.ID.Sub], paused: cfg.Paused, transacts: Transacts(cfg.Graph, cfg.ID)}
	c.out, c.stores = newOutbox(c.cfg), newStores(c.sub, c.cfg.MaxDirtyBytes)
	c.changelogs, c.surveys = newChangelogs(c.stores), surveys{pace: busySurvey, approachedMs: watermark.None}
	c.joins, _ = c.cfg.Observer.(JoinObserver)
	c.takeHandover(c.cfg.common.Handover)
	inst, err := c.sub.Open(runtimeOf{c})
	if err != nil {
		return nil, fmt.Errorf("open task %s: %w", cfg.ID, err)
	}
	c.inst, c.tally = inst, newTally(&c.cfg, inst)
	c.buffers.processors, _ = inst.(processorBuffers)
	c.mailbox, _ = inst.(mailboxInstance)
	if calling, ok := inst.(plan.Calling); ok {
		c.calls = calling.Calls()
	}
	for i, chain := range inst.Chains() {
		c.inputs = append(c.inputs, &inputPartition{
			source: c.sub.Sources[i], chain: chain, committed: NotCommitted,
		})
	}
	c.inOrder = len(c.inputs) > 1 && (len(c.sub.Stores) > 0 || c.cfg.MaxTaskIdle > 0) && c.cfg.MaxTaskIdle >= 0
	c.layTime()
	if c.time.inst != nil {
		c.stores.limit = recordLimit{most: cfg.Graph.MaxRecordBytes, inst: c.time.inst}
	}
	return c, nil
}

// errOver is what a Step after the end returns.
var errOver = errors.New("task is over: a step failed or panicked before")

// Step takes one input and says what must happen. Times that go back are taken as standing still. An error
// ends the task: what is not committed is left to its next life, and no effects come with it. A panic of user
// code passes through; whoever recovers it calls At for the position and Close for the processors.
func (c *Core) Step(now time.Time, in Input) (Effects, error) {
	if c.step || c.phase == phaseStopped {
		release(in)
		return Effects{Stopped: c.phase == phaseStopped && c.failure == nil}, c.over()
	}
	c.step = true
	if !now.Before(c.now) {
		c.now = now
	}
	c.effects, c.taken, c.out.written, c.cut = Effects{}, 0, 0, false
	c.askTracing()
	c.fitBuffers()
	err := c.take(in)
	if err == nil {
		err = c.work()
	}
	c.cfg.Observer.Stepped(c.cfg.ID, c.taken, c.out.written)
	c.tell()
	defer c.reportBuffers() // after fail, which may stop the task
	if err != nil {
		return Effects{}, c.fail(err)
	}
	c.step = false
	return c.effects, nil
}

// Close ends the processors of a task that did not end by itself: revoked, fenced, panicked, and closes its
// rows, which may block on the disk. It is idempotent, and releases fetched bytes. Outputs that are on their
// way stay so; changed rows that are not committed are forgotten.
func (c *Core) Close() error {
	c.phase = phaseStopped
	if c.failure == nil {
		c.failure = errOver
	}
	for _, in := range c.inputs {
		in.drop()
	}
	c.releaseBuffers()
	return c.closeAll()
}

// closeAll closes the processors, then the rows that they may still look at.
func (c *Core) closeAll() error {
	err := c.inst.Close()
	if err == nil && c.failure == nil {
		c.leaveRows()
	}
	return errors.Join(err, c.stores.close())
}

func (c *Core) leaveRows() {
	if c.cfg.LeaveRows != nil && c.stores.disk != nil {
		c.cfg.LeaveRows(c.cfg.ID.String(), c.stores.disk)
		c.stores.disk = nil
	}
}

// At names the record that is being processed, or was when a Step panicked: "topic/partition@offset", or ""
// where no record was.
func (c *Core) At() string {
	topic, p, offset, ok := c.Record()
	if !ok {
		return ""
	}
	return fmt.Sprintf("%s/%d@%d", topic, p, offset)
}

// Record tells the position that At names; not ok where no record was.
func (c *Core) Record() (topic string, p record.Partition, offset record.Offset, ok bool) {
	if c.current == nil {
		return "", 0, 0, false
	}
	return c.current.source.Topic, c.cfg.ID.Partition, c.raw.Offset, true
}

func (c *Core) over() error {
	if c.phase == phaseStopped && c.failure == nil {
		return nil
	}
	return errOver
}

// fail closes the task and returns why.
func (c *Core) fail(err error) error {
	c.failure = err
	if closeErr := c.Close(); closeErr != nil {
		return errors.Join(err, fmt.Errorf("close task %s: %w", c.cfg.ID, closeErr))
	}
	return err
}

// take brings an input into the state.
func (c *Core) take(in Input) error {
	switch in := in.(type) {
	case Open:
		return c.open()
	case TakenOver:
		return c.takeTakenOver(in)
	case Fenced:
		return c.takeFenced(in)
	case Located:
		return c.takeLocated(in)
	case Fetched:
		return c.takeFetched(in)
	case Described:
		return c.out.takeDescribed(c, in)
	case Sent:
		return c.overtaken(c.out.takeSent(c, in))
	case Committed:
		return c.takeCommitted(in)
	case Called:
		c.takeCalled(in)
	case Finish:
		c.finishing.told = c.finishing.told || c.phase == phaseRunning && c.cfg.common.Run != nil && !c.finishing.outside
	case Flush:
		c.commits.due, c.commits.prompt = c.now, true
	case Pause:
		c.pause(in.Paused)
	case Surveyed:
		return c.takeSurveyed(in)
	case Skip:
		c.takeSkip(in)
	case Stop:
		c.drain(nil)
	case Tick:
	}
	return nil
}

func (c *Core) open() error {
	must(c.phase == phaseNew, "task %s is opened twice", c.cfg.ID)
	c.phase = phaseFencing
	return nil
}

// pause stops taking records and punctuating, or goes on with it.
func (c *Core) pause(on bool) {
	c.paused = on
	c.cfg.Observer.Paused(c.cfg.ID, on)
}

// drain stops processing, for err or for good. The first reason counts. An application that cannot get over its very
// first record has a position nevertheless: a skip is noted beside it when the program has ended.
func (c *Core) drain(err error) {
	if c.phase == phaseDraining {
		return
	}
	c.phase, c.callsBy = phaseDraining, c.now.Add(CallGrace)
	if c.failure = err; err != nil {
		c.drainBy = c.now.Add(c.cfg.DrainTimeout)
	}
	for _, in := range c.inputs {
		in.drop()
		in.dirty = in.dirty || err != nil && in.there && in.committed == NotCommitted
	}
}

// work does what the state allows: prepare, process, send, commit, fetch, and at last stop.
func (c *Core) work() error {
	if err := c.prepare(); err != nil {
		return err
	}
	c.retryLocate()
	for again := c.rejections.first == nil; again; {
		if err := c.progress(); err != nil {
			return err
		}
		if err := c.commit(); err != nil {
			return err
		}
		// Where there was nothing to commit, no answer will come to wake what has waited.
		again = c.commits.overdue && !c.overdue()
		c.commits.overdue = c.overdue()
	}
	if err := c.out.flush(c); err != nil {
		return err
	}
	if c.rejections.first != nil {
		return c.restartAfterRejection()
	}
	if c.phase == phaseDraining && (c.drained() || c.outOfTime()) {
		return c.stop()
	}
	if c.phase == phaseRunning && !c.paused {
		c.trimTail()
		c.fetch()
		if c.calls != nil {
			c.effects.Call = c.calls.Start(c.now, nil)
		}
		if err := c.survey(); err != nil {
			return c.loseStores(err)
		}
	}
	c.wake()
	return nil
}

// progress processes records and takes snapshots. Where the rows in memory had no room for more, a snapshot
// makes some, and it goes on.
func (c *Core) progress() error {
	for {
		if c.phase == phaseRunning {
			if err := c.processAll(); err != nil {
				if c.stores.lost != nil {
					return c.loseStores(c.stores.lost)
				}
				c.drain(err)
			}
		} else if c.lingers() {
			if err := c.linger(); err != nil {
				return err
			}
		}
		if c.out.wrote {
			c.commits.endBy = c.endBy()
		}
		early := c.stores.full()
		if taken, err := c.snapshot(); !taken || !early {
			return err
		}
	}
}

// process runs what wall-clock time and fetched records have to offer, as long as there is room for what they
// write.
func (c *Core) process() error {
	if c.paused {
		c.idle = idleness{}
		return nil
	}
	c.commits.overdue = c.overdue()
	if at := c.inst.NextPunctuation(); !at.IsZero() && !c.now.Before(at) && c.room() {
		c.begin()
		if err := c.undone(c.inst.Punctuate(c.now)); err != nil {
			return err
		}
		c.idle.looked = false // there may be more that waits now
	}
	for c.room() {
		if reached, err := c.advanceTime(); !reached {
			return err
		}
		in, until := c.nextInput()
		if in == nil {
			return c.rested()
		}
		if c.time.holds {
			c.time.inst.Limit(c.limitFor(in))
		}
		before := c.taken
		err := c.run(in, until)
		c.tally.Nodes[in.source.ID].In += int64(c.taken - before)
		if err != nil {
			return err
		}
	}
	return nil
}

// rested does what is left when no record can be taken. Looking for one may have passed the markers at the end of an input.
func (c *Core) rested() error {
	if reached, err := c.advanceTime(); !reached {
		return err
	}
	return c.goOn()
}

// full reports whether nothing more may be written: outputs wait for acknowledgements, or changed rows for a
// snapshot, or a transaction for its end.
func (c *Core) full() bool { return c.out.full() || c.stores.full() || c.commits.overdue }

// room reports whether user code may be called once more in this Step. A full batch that can leave ends it: what
// makes it durable goes on beside the records that follow.
func (c *Core) room() bool { return !c.callsFull() && c.roomToWrite() }

// roomToWrite is room for the result of a call.
func (c *Core) roomToWrite() bool {
	if c.cannotWrite() {
		return false
	}
	c.cut = c.cut || c.cfg.Interrupted() || c.out.ready || c.out.queued > 0 && c.cfg.Answered()
	return !c.cut
}

func (c *Core) cannotWrite() bool {
	return c.full() || c.out.asking || c.sub.Globals != nil && !c.globalsThere()
}

// begin starts what undone takes back: one record, or one punctuation.
func (c *Core) begin() {
	c.settleBuffers(true) // for work that has not ended in undone, such as Init
	c.out.mark()
	c.stores.begin()
	c.drops.before = c.drops.fresh
}

// undone takes back what was written and changed since begin, where that ended with an error, and returns the
// error. What fails has no effect: it is done again as a whole.
func (c *Core) undone(err error) error {
	if c.stores.lost != nil {
		return c.stores.lost // whatever became of it on the way through user code
	}
	if c.calls != nil {
		c.calls.Settle(err == nil)
	}
	c.settleBuffers(err == nil)
	if err == nil {
		return nil
	}
	c.stores.rollback()
	c.drops.fresh = c.drops.before
	if undoErr := c.out.rollback(); undoErr != nil {
		return errors.Join(err, undoErr)
	}
	return err
}

// drained waits for a TakeOver too: if that came late, it would abort the work of the next life.
func (c *Core) drained() bool {
	return c.out.empty() && !c.commits.busy() && !c.dirty() && !c.takeOver.asked && !c.lingers()
}

func (c *Core) outOfTime() bool {
	return c.failure != nil && !c.now.Before(c.drainBy)
}

func (c *Core) stop() error {
	if c.failure != nil {
		return c.failure
	}
	c.phase = phaseStopped
	c.effects.Stopped = true
	if err := c.closeAll(); err != nil {
		return fmt.Errorf("close task %s: %w", c.cfg.ID, err)
	}
	return nil
}

// wake sets the time of the next Step to the first of everything that waits for a time.
func (c *Core) wake() {
	w := &c.effects.Wake
	soonest(w, c.located.until)
	soonest(w, c.out.wake())
	soonest(w, c.commitWake())
	if c.now.Before(c.globals.again) {
		soonest(w, c.globals.again)
	}
	c.wakeForCalls(w)
	switch c.phase {
	case phaseFencing, phaseOpening, phaseRestoring:
		soonest(w, c.takeOver.pause.until)
		soonest(w, c.opening.until)
		for _, l := range c.changelogs {
			if l != nil {
				soonest(w, l.pause.until)
			}
		}
	case phaseRunning:
		if c.now.Before(c.surveys.failed.until) {
			soonest(w, c.surveys.failed.until)
		}
		if c.paused || c.full() || c.out.asking || c.callsFull() || c.now.Before(c.globals.again) {
			return // the next answer wakes the task; a time that has passed would do so for nothing
		}
		if c.cut {
			soonest(w, c.now)
		}
		soonest(w, c.inst.NextPunctuation())
		soonest(w, c.time.again)
		for _, in := range c.inputs {
			soonest(w, in.wake(c))
		}
		soonest(w, c.idle.wake(c.cfg.Graph.IdleAfter))
	case phaseDraining:
		soonest(w, c.drainBy)
	}
}

func soonest(w *time.Time, t time.Time) {
	if !t.IsZero() && (w.IsZero() || t.Before(*w)) {
		*w = t
	}
}

// pause is the wait between tries of something that failed. The zero value waits for nothing.
type pause struct {
	until time.Time // zero: not waiting
	last  time.Duration
}

func (p *pause) begin(now time.Time) {
	p.last = backoff.Policy{Min: firstPause, Max: highestPause}.Next(p.last)
	p.until = now.Add(p.last)
}

func (p *pause) over(now time.Time) bool { return p.until.IsZero() || !now.Before(p.until) }

func retryable(err error) bool { return fault.CodeOf(err).Retryable() }

func release(in Input) {
	if f, ok := in.(Fetched); ok && f.Release != nil {
		f.Release()
	}
}

package task

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// committer brings positions to the group's offsets, one snapshot at a time: it is committed when its changelog
// records and the outputs before it are acknowledged.
type committer struct {
	due     time.Time // of the next snapshot
	last    time.Time // of the previous one
	prompt  bool      // the next one is not postponed
	waiting *snapshot // not committed yet
	flying  bool      // its Commit is on its way
	retry   time.Time // not before, after an error
	endBy   time.Time // when what was written since the last snapshot is overdue; zero: nothing was, or not within a transaction
	overdue bool      // user code waits for the end of a transaction

	hasMoved   bool      // a position was given up since the last snapshot
	awaited    bool      // a caller waits for the next snapshot
	earlyUntil time.Time // when a transaction that has begun early must end; zero: there is none
}

// snapshot is the positions at one moment. Outputs that were written before it have a round up to its own.
type snapshot struct {
	round     uint64
	positions []record.Offset  // by input
	topicIDs  []record.TopicID // to which the positions refer
	clock     plan.Clock
	times     []string // by input, what its note says of event time beside the clock
	drops     Drops    // of the records before the positions
	last      bool     // nothing waits in the task any more: see Finish
	applied   bool     // its rows are in the database

	unfinished []record.Offset // by input, the oldest record that waits for a call, or the position; nil without calls
	inMailbox  record.Offset   // the same without parked messages; 0 unless the task runs actors

	endBy  time.Time // when its transaction is overdue
	ending *Commit   // that ends its transaction; nil until its rows are staged
	proof  string    // in the notes of its positions, where staged rows depend on it
	ended  bool

	hasMoved   bool // so an earlier mark may be ahead of its positions
	awaited    bool // by a caller
	begunEarly bool // so its transaction must end, even if nothing has changed
}

func (k *committer) busy() bool { return k.waiting != nil }

// nextSnapshot is when one is due. However long the interval is, a transaction does not wait for it until its timeout.
func (c *Core) nextSnapshot() time.Time {
	k := &c.commits
	next := c.stretched(k.due)
	for _, t := range [...]time.Time{k.endBy, k.earlyUntil} {
		if !t.IsZero() && t.Before(next) {
			next = t
		}
	}
	return next
}

func (c *Core) dirty() bool {
	for _, in := range c.inputs {
		if in.dirty {
			return true
		}
	}
	if c.calls != nil && c.calls.Unkept() || c.earlyTransactionDue() || c.drops.fresh > 0 {
		return true
	}
	return c.stores.changed() || c.out.wrote // nobody would read what a punctuation has written
}

// snapshot notes the positions, and freezes the rows, when it is time to. A task that drains does not wait
// for the interval, nor does one whose rows need the room.
func (c *Core) snapshot() (taken bool, err error) {
	k := &c.commits
	if k.waiting != nil || !c.dirty() ||
		c.phase == phaseRunning && c.now.Before(c.nextSnapshot()) && !c.stores.full() || c.awaitsHandlers() {
		return false, nil
	}
	if err := c.emitBuffered(); err != nil {
		return false, err
	}
	s := &snapshot{clock: c.Clock(), last: c.finished(), begunEarly: !k.earlyUntil.IsZero()}
	c.observeClock(s.clock)
	c.settleGrowth()
	c.keepDrops(s)
	if err := c.keepCalls(s); err != nil {
		return false, err
	}
	if err := c.keepTimes(s); err != nil {
		return false, c.loseStores(err)
	}
	if c.stores.changed() {
		c.stores.dirty.freeze()
		if err := c.writeChangelogs(s.clock.StreamTime); err != nil {
			return false, err
		}
	}
	s.round = c.out.endRound()
	if c.transacts {
		c.out.gate, c.out.wrote = s.round, false
		s.endBy, k.endBy = c.endBy(), time.Time{}
	}
	for _, in := range c.inputs {
		s.positions, s.topicIDs = append(s.positions, in.position), append(s.topicIDs, in.topicID)
		in.dirty = false
	}
	k.waiting, k.last, k.due, k.prompt = s, c.now, c.now.Add(c.cfg.CommitInterval), false
	s.awaited, k.awaited, k.earlyUntil = k.awaited, false, time.Time{}
	s.hasMoved, k.hasMoved = k.hasMoved, false
	c.addOffsetsEarly(s)
	return true, nil
}

// emitBuffered adds what the operators have held back to the coming snapshot. As in moveTime, policies get an empty record.
func (c *Core) emitBuffered() error {
	inst, ok := c.inst.(plan.Buffering)
	if !ok {
		return nil
	}
	c.resumed = record.Record{TimestampMs: c.wall().UnixMilli()}
	c.raw = &c.resumed
	err := inst.BeforeCommit()
	if c.raw = nil; err != nil && c.stores.lost != nil {
		return c.loseStores(c.stores.lost)
	}
	return err
}

// commit applies the snapshot's rows and asks for the commit of its positions, once everything before it is
// acknowledged.
//
// Invariant: no position is committed, and no row applied, while an output or a changelog record of a record
// before it may still get lost. Without a transaction rows come first: a task that starts again goes on at the
// later of both.
func (c *Core) commit() error {
	k := &c.commits
	if c.rejections.first != nil || k.waiting == nil || k.flying || c.now.Before(k.retry) || c.out.oldestRound() <= k.waiting.round {
		return nil
	}
	if c.transacts {
		return c.commitTransaction(k.waiting)
	}
	if applied, err := c.apply(k.waiting); err != nil || !applied {
		return err
	}
	commit := c.commitOf(k.waiting)
	if len(commit.Offsets) == 0 {
		k.waiting = nil
		c.rest()
		return nil
	}
	k.flying = true
	c.effects.Commit = commit
	return nil
}

// commitOf names the positions of a snapshot that are not committed yet.
func (c *Core) commitOf(s *snapshot) *Commit {
	commit, drops := &Commit{Epoch: c.cfg.Epoch}, s.drops.Note()
	for i, in := range c.inputs {
		next := s.positions[i]
		fields := encodeTopic(in.clusterID, s.topicIDs[i]) + drops + s.times[i]
		if in.there {
			drops = "" // one input has the count of the whole task
		}
		in.noting = c.noteRun(s, in) + fields + encodeOpen(in.skips, s.finished(i), next)
		if in.there && (in.committed != next || in.noted != in.noting || in.mustCommit || s.proof != "" || s.begunEarly) {
			commit.Offsets = append(commit.Offsets, Committable{
				Topic: in.source.Topic, Partition: c.cfg.ID.Partition, Next: next,
				Note: noteFor(s.clock, in.source.Topic, fields != "") + s.proof + in.noting,
			})
		}
	}
	return commit
}

// apply brings the frozen rows to the databases. A full disk is waited out; what else goes wrong there ends
// this life.
func (c *Core) apply(s *snapshot) (applied bool, err error) {
	if s.applied {
		return true, nil
	}
	var m []byte
	if c.stores.disk != nil {
		m = c.encodeMark(s.clock.StreamTime, func(i int) (record.Offset, []byte, bool) {
			return s.positions[i], s.topicIDs[i][:], c.inputs[i].there
		})
	}
	toDisk := c.applyLogged
	if s.hasMoved && c.stores.disk != nil {
		toDisk = c.stores.disk.Apply
	}
	s.applied, err = c.wroteRows(c.stores.apply(m, toDisk))
	return s.applied, err
}

// wroteRows takes what came of a write to the databases.
func (c *Core) wroteRows(err error) (bool, error) {
	switch {
	case err == nil:
		c.commits.retry = time.Time{}
		return true, nil
	case fault.CodeOf(err) == fault.DiskFull:
		c.cfg.Observer.Retried(c.cfg.ID, "apply rows", err)
		c.commits.retry = c.now.Add(c.cfg.CommitInterval)
		return false, nil
	default:
		return false, c.loseStores(err)
	}
}

func (c *Core) takeCommitted(a Committed) error {
	k := &c.commits
	must(k.flying, "task %s committed without asking", c.cfg.ID)
	k.flying = false
	if a.Err != nil {
		if !retryable(a.Err) {
			return c.overtaken(fmt.Errorf("commit offsets of task %s with epoch %d: %w", c.cfg.ID, c.cfg.Epoch, a.Err))
		}
		c.cfg.Observer.Retried(c.cfg.ID, "commit", a.Err)
		k.retry = c.now.Add(c.cfg.CommitInterval)
		return nil
	}
	for i, in := range c.inputs {
		if in.there {
			in.committed, in.noted, in.mustCommit = k.waiting.positions[i], in.noting, false
			in.finished, in.needed = k.waiting.finished(i), k.waiting.needed(i)
			in.skips = openSpans(in.skips, in.finished)
		}
	}
	k.retry, c.tracer.committed = time.Time{}, true
	c.trimTail()
	c.trim()
	if c.transacts {
		return c.endTransaction(k.waiting)
	}
	k.waiting = nil
	c.rest()
	return nil
}

// trim gives up what is committed of the repartition topics: the task is their only reader.
func (c *Core) trim() {
	isDue := !c.now.Before(c.trimDue)
	if isDue {
		c.trimDue = c.now.Add(c.cfg.TrimInterval)
	}
	for _, in := range c.inputs {
		if before := c.trimBefore(in); isDue && in.there && in.source.Internal && before > in.trimmed {
			in.trimmed = before
			c.effects.Trim = append(c.effects.Trim, Trim{
				Topic: in.source.Topic, Partition: c.cfg.ID.Partition, Before: before,
			})
		}
	}
}

// commitWake is when the committer has something to do by itself.
func (c *Core) commitWake() time.Time {
	switch k := &c.commits; {
	case k.waiting == nil && c.dirty():
		return c.nextSnapshot()
	case k.waiting == nil:
		return k.earlyUntil
	case !k.flying:
		return k.retry
	}
	return time.Time{}
}

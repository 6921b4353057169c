package task

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// CallGrace is how long a graceful stop waits for running calls. Slower calls are repeated by the next task attempt.
const CallGrace = time.Second

// Called delivers the results of any number of calls from Effects.Call, each once.
type Called struct{ Ends []CallEnd }

func (Called) input() {}

// CallEnd is the result of a call's Run.
type CallEnd struct {
	ID     uint64
	Result any
	Err    error
}

// Unfinished reports whether operators are still working on records before the current offsets. Such records are in state stores,
// so a commit or a stop need not wait for them. A caller that wants all results of the input so far must.
func (c *Core) Unfinished() bool { return c.calls != nil && c.calls.Unfinished() > 0 }

func (c *Core) takeCalled(a Called) {
	for _, e := range a.Ends {
		c.calls.Ended(c.now, e.ID, e.Result, e.Err)
	}
}

// initCalls settles the records that Init has found in the stores, and those that processors have forwarded during Init.
func (c *Core) initCalls() {
	if c.calls != nil {
		c.calls.Settle(true)
		c.skipCalls()
	}
}

// skipCalls applies skip requests to the unfinished records.
func (c *Core) skipCalls() {
	if c.calls == nil || c.phase != phaseRunning {
		return
	}
	c.calls.Skip(func(topic string, offset record.Offset) bool {
		i := c.inputOf(topic)
		return i >= 0 && c.inputs[i].skipped(offset)
	})
}

// processAll is process including the results of calls, which come first because they make room for records.
func (c *Core) processAll() error {
	if c.calls == nil {
		return c.process()
	}
	for {
		if err := c.finishCalls(); err != nil {
			return err
		}
		if err := c.process(); err != nil || !c.finishable() {
			return err
		}
	}
}

// finishable reports whether a result can be forwarded now.
func (c *Core) finishable() bool {
	c.commits.overdue = c.overdue()
	return !c.paused && c.calls.Finishable(c.now) && c.roomToWrite()
}

// finishCalls forwards results. Each is applied or rolled back atomically, like a record.
func (c *Core) finishCalls() error {
	for c.finishable() {
		c.begin()
		err := c.undone(c.calls.Finish(c.now))
		c.current, c.raw = nil, nil
		if c.tracer.present != nil {
			c.leave(err)
		}
		if _, again := err.(*plan.RetryError); err != nil && !again {
			return err
		}
		c.idle.looked = false // new timers may have been set
	}
	return nil
}

// lingers reports whether a graceful stop is still waiting for running calls, or has their results to forward.
func (c *Core) lingers() bool {
	return c.calls != nil && c.phase == phaseDraining && c.failure == nil && !c.paused && c.now.Before(c.callsBy) &&
		(c.calls.Running() > 0 || c.calls.Finishable(c.now))
}

// linger forwards the results that arrive during a graceful stop.
func (c *Core) linger() error {
	err := c.finishCalls()
	if c.stores.lost != nil {
		return c.loseStores(c.stores.lost)
	}
	if err != nil {
		c.failure, c.drainBy = err, c.now.Add(c.cfg.DrainTimeout)
	}
	return nil
}

// callsFull reports whether records have to wait until others are finished.
func (c *Core) callsFull() bool { return c.calls != nil && c.calls.Full() }

// keepCalls writes the unfinished records into the rows that a snapshot is about to freeze.
//
// Invariant: a record before the offsets of a snapshot is finished, or in its rows.
func (c *Core) keepCalls(s *snapshot) error {
	if c.calls == nil {
		return nil
	}
	for _, in := range c.inputs {
		s.unfinished = append(s.unfinished, c.calls.Oldest(in.source.Topic, in.position))
	}
	if c.mailbox != nil {
		s.inMailbox = c.mailbox.OldestInMailbox(c.inputs[0].position)
		if err := c.mailbox.KeepPosition(c.inputs[0].position); err != nil {
			return fmt.Errorf("task %s: %w", c.cfg.ID, err)
		}
	}
	if err := c.calls.Keep(); err != nil {
		return fmt.Errorf("task %s: %w", c.cfg.ID, err)
	}
	return nil
}

// finished is the offset before which all records of input i are finished.
func (s *snapshot) finished(i int) record.Offset {
	if s.unfinished == nil {
		return s.positions[i]
	}
	return s.unfinished[i]
}

// needed is the offset before which input i may be trimmed. One blocked actor must not keep the messages of all others on the disk.
func (s *snapshot) needed(i int) record.Offset { return max(s.finished(i), s.inMailbox) }

// wakeForCalls adds the times at which unfinished records need a Step.
func (c *Core) wakeForCalls(w *time.Time) {
	finishing := !c.full() && !c.out.asking && !c.now.Before(c.globals.again)
	switch {
	case c.lingers():
		soonest(w, c.callsBy)
	case c.calls == nil || c.paused || c.phase != phaseRunning:
		return
	default:
		soonest(w, c.calls.Wake(finishing))
		soonest(w, c.tail.nextAt)
	}
	if finishing && c.calls.Finishable(c.now) {
		soonest(w, c.now)
	}
}

// unfinishedNote is the prefix of the oldest unfinished record's offset in the commit metadata. It precedes the skips.
const unfinishedNote = " unfinished="

// Finished returns the offset before which a task has finished all records, from a committed offset and its metadata. It is lower
// than next if calls are still outstanding.
func Finished(note string, next record.Offset) record.Offset {
	_, rest, ok := strings.Cut(note, unfinishedNote)
	digits, _, _ := strings.Cut(rest, " ")
	if at, err := strconv.ParseInt(digits, 10, 64); ok && err == nil && at >= 0 {
		return min(next, record.Offset(at))
	}
	return next
}

// encodeOpen encodes the outstanding work before the offset next: the oldest unfinished record and the skips.
func encodeOpen(skips []Span, finished, next record.Offset) string {
	if finished >= next {
		return encodeSkips(skips, next)
	}
	return unfinishedNote + strconv.FormatInt(int64(finished), 10) + encodeSkips(skips, finished)
}

// Origin implements plan.CallRuntime.
func (r runtimeOf) Origin() plan.Origin {
	if c := r.c; c.current != nil {
		return plan.Origin{Topic: c.current.source.Topic, Offset: c.raw.Offset, Record: c.raw}
	}
	return plan.Origin{}
}

// Resume implements plan.CallRuntime.
func (r runtimeOf) Resume(o plan.Origin) {
	c := r.c
	if c.tracer.present != nil { // one result may finish several records
		c.leave(nil)
	}
	c.resumed = *o.Record
	c.resumed.Offset, c.current, c.raw = o.Offset, nil, &c.resumed
	if i := c.inputOf(o.Topic); i >= 0 {
		c.current = c.inputs[i]
	}
	if c.tracer.busy {
		c.followResult()
	}
}

// LetGo implements plan.CallRuntime.
func (r runtimeOf) LetGo(n *plan.Node) error { return r.DeadLetter(plan.StageProcess, n, errSkipped) }

// CountRetried implements plan.CallRuntime.
func (r runtimeOf) CountRetried(n *plan.Node, err error) {
	r.c.cfg.Observer.Retried(r.c.cfg.ID, "call of "+n.Name, err)
}

var _ plan.CallRuntime = runtimeOf{}

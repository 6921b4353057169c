package task

import (
	"fmt"
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// everyRound lets all batches leave.
const everyRound = math.MaxUint64

// overdueShare is the part of its timeout, as a divisor, for which a transaction may end beside the records.
const overdueShare = 10

// takeOver is the request that makes the task's transactions those of this life.
type takeOver struct {
	asked, done bool
	pause       pause
}

// tookOver reports whether no earlier life can commit any more, and asks for that. Only then do changelogs and positions
// stand still, and fit each other.
func (c *Core) tookOver() bool {
	t := &c.takeOver
	if !c.exact || t.done {
		return true
	}
	if !t.asked && t.pause.over(c.now) {
		t.asked, t.pause.until = true, time.Time{}
		c.effects.TakeOver = &TakeOver{Timeout: c.cfg.Graph.TransactionTimeout}
	}
	return false
}

func (c *Core) takeTakenOver(a TakenOver) error {
	t := &c.takeOver
	must(t.asked, "task %s has taken its transactions over without asking", c.cfg.ID)
	t.asked, t.done = false, a.Err == nil
	if a.Err == nil {
		return nil
	}
	if !retryable(a.Err) {
		return fmt.Errorf("take over the transactions of task %s: %w", c.cfg.ID, a.Err)
	}
	c.cfg.Observer.Retried(c.cfg.ID, "take transactions over", a.Err)
	t.pause.begin(c.now)
	return nil
}

// commitTransaction asks for the end of a snapshot's transaction, of which all is acknowledged, and then applies its rows.
//
// Invariant: the database has nothing that an abort could take back. So it is never wiped after a crash, and queries see
// committed rows.
func (c *Core) commitTransaction(s *snapshot) (err error) {
	if s.ended {
		return c.applyEnded(s)
	}
	if !s.staged {
		if s.staged, err = c.wroteRows(c.stage(s)); !s.staged {
			return err
		}
		s.ending = c.commitOf(s)
	}
	if len(s.ending.Offsets) == 0 && !c.out.inTransaction {
		return c.endTransaction(s)
	}
	applied := map[string]record.Offset{}
	for _, in := range c.inputs {
		applied[in.source.Topic] = in.committed
	}
	c.view.behind.Store(&applied)
	c.commits.flying, c.effects.Commit = true, s.ending
	return nil
}

// overdue reports whether records have to wait for the end of the open transaction. That takes several Steps, and with a slow record
// in each of them it would never come in time. So what a slow record has written is committed before the next one begins.
func (c *Core) overdue() bool {
	s := c.commits.waiting
	ending := s != nil && !s.ended
	return c.commits.slow && (ending || c.out.wrote) || ending && c.out.inTransaction && c.long(c.now.Sub(s.taken))
}

// long reports whether a time counts beside the timeout of a transaction.
func (c *Core) long(d time.Duration) bool {
	return c.exact && d > c.cfg.Graph.TransactionTimeout/overdueShare
}

// endTransaction lets what was held back leave.
func (c *Core) endTransaction(s *snapshot) error {
	s.ended, c.out.gate, c.out.inTransaction = true, everyRound, false
	for _, l := range c.changelogs {
		if l != nil && l.marker {
			l.next, l.marker = l.next+1, false
		}
	}
	return c.applyEnded(s)
}

func (c *Core) applyEnded(s *snapshot) error {
	if applied, err := c.apply(s); err != nil || !applied {
		return err
	}
	c.view.behind.Store(nil)
	c.commits.waiting = nil
	c.rest()
	return nil
}

// overtaken turns the error of a transaction that was aborted behind the task's back into the end of this life only: it
// took too long, somebody aborted it by hand, or a former life came late with its TakeOver.
func (c *Core) overtaken(err error) error {
	switch code := fault.CodeOf(err); {
	case !c.exact:
	case code == fault.ProducerFenced, code == fault.InvalidProducerEpoch, code == fault.InvalidTransactionState,
		code == fault.TransactionAbortable, code == fault.InvalidProducerIDMapping:
		return &RestartError{fmt.Errorf("its transaction was aborted (by hand, by another life of the task, or after %s): %w",
			c.cfg.Graph.TransactionTimeout, err)}
	}
	return err
}

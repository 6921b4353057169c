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

// overdueShare is the part of its timeout, as a divisor, for which a transaction takes more records.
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
	if !c.transacts || t.done {
		return true
	}
	if !t.asked && t.pause.over(c.now) {
		t.asked, t.pause.until = true, time.Time{}
		c.effects.TakeOver = &TakeOver{Timeout: c.cfg.transactionTimeout()}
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
func (c *Core) commitTransaction(s *snapshot) error {
	if s.ended {
		return c.applyEnded(s)
	}
	if s.ending == nil {
		if staged, err := c.wroteRows(c.stage(s)); !staged {
			return err
		}
		s.ending = c.commitOf(s)
	}
	if len(s.ending.Offsets) == 0 && !c.out.inTransaction {
		return c.endTransaction(s)
	}
	applied := map[string]record.Offset{}
	for _, in := range c.inputs {
		applied[in.source.Topic] = min(in.committed, in.finished)
	}
	c.view.behind.Store(&applied)
	c.commits.flying, c.effects.Commit = true, s.ending
	return nil
}

func (c *Config) transactionTimeout() time.Duration {
	if c.MaxTransactionTimeout > 0 {
		return min(c.Graph.TransactionTimeout, c.MaxTransactionTimeout)
	}
	return c.Graph.TransactionTimeout
}

// endBy is when the transaction that is being written is overdue. Its time begins with the Step that first writes for it, and a
// Step's time is from before its user code: a slow call counts against its own transaction.
func (c *Core) endBy() time.Time {
	if !c.commits.endBy.IsZero() {
		return c.commits.endBy
	}
	return c.now.Add(c.cfg.transactionTimeout() / overdueShare)
}

// overdue reports whether user code has to wait for the end of a transaction. That takes several Steps, and with a slow call in
// each of them it would never come in time.
//
// Invariant: no transaction is open for longer than its share of the timeout, one call of user code, and its commit.
func (c *Core) overdue() bool {
	passed := func(t time.Time) bool { return !t.IsZero() && !c.now.Before(t) }
	s := c.commits.waiting
	return passed(c.commits.endBy) || s != nil && !s.ended && passed(s.endBy)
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
	case !c.transacts:
	case code == fault.ProducerFenced, code == fault.InvalidProducerEpoch, code == fault.InvalidTransactionState,
		code == fault.TransactionAbortable, code == fault.InvalidProducerIDMapping:
		return &RestartError{fmt.Errorf("its transaction was aborted (by hand, by another life of the task, or after %s): %w",
			c.cfg.transactionTimeout(), err)}
	}
	return err
}

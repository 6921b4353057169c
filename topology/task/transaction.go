package task

import (
	"fmt"
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// everyRound lets all batches be sent.
const everyRound = math.MaxUint64

// overdueShare divides the transaction timeout to give the time for which a transaction accepts more records.
const overdueShare = 10

// takeOver is the request that fences earlier attempts and gives this one the task's transactional id.
type takeOver struct {
	asked, done bool
	pause       pause
}

// tookOver reports whether all earlier task attempts are fenced, and requests that otherwise. Only then are changelogs and
// committed offsets stable and consistent.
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

// commitTransaction requests the commit of a snapshot's transaction, whose writes are all acknowledged, and then applies its
// rows.
//
// Invariant: the database has nothing that an abort could roll back. So it is never wiped after a crash, and queries see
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

// endBy returns when the current transaction is overdue. Its time starts with the Step that first writes to it, and a Step's time
// is taken before its user code runs, so a slow call counts against its own transaction.
func (c *Core) endBy() time.Time {
	if !c.commits.endBy.IsZero() {
		return c.commits.endBy
	}
	return c.now.Add(c.cfg.transactionTimeout() / overdueShare)
}

// overdue reports whether user code must wait for a transaction to end. Ending takes several Steps, and with a slow call in each
// it would time out.
//
// Invariant: no transaction is open for longer than its share of the timeout, one call of user code, and its commit.
func (c *Core) overdue() bool {
	passed := func(t time.Time) bool { return !t.IsZero() && !c.now.Before(t) }
	s := c.commits.waiting
	return passed(c.commits.endBy) || s != nil && !s.ended && passed(s.endBy)
}

// endTransaction releases the output that was held back.
func (c *Core) endTransaction(s *snapshot) error {
	s.ended, c.out.gate, c.out.inTransaction = true, everyRound, false
	for _, l := range c.changelogs {
		if l != nil && l.marker {
			l.next, l.marker = l.next+1, false
		}
	}
	c.beginEarly(s)
	return c.applyEnded(s)
}

func (c *Core) applyEnded(s *snapshot) error {
	if applied, err := c.apply(s); err != nil || !applied {
		return err
	}
	c.view.behind.Store(nil)
	c.view.commits.Add(1)
	c.commits.waiting = nil
	c.rest()
	return nil
}

// overtaken turns the error of an externally aborted transaction into a restart of the task: the transaction timed out, an
// operator aborted it, or an earlier attempt's TakeOver arrived late.
func (c *Core) overtaken(err error) error {
	switch code := fault.CodeOf(err); {
	case !c.transacts:
	case code == fault.ProducerFenced, code == fault.InvalidProducerEpoch, code == fault.InvalidTransactionState,
		code == fault.TransactionAbortable, code == fault.InvalidProducerIDMapping:
		return &RestartError{fmt.Errorf("its transaction was aborted (by hand, by another attempt of the task, or after %s): %w",
			c.cfg.transactionTimeout(), err)}
	}
	return err
}

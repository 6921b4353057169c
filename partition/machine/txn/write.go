package txn

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// linger is how long the row of a completed transaction waits for the first row of the next, which supersedes it. The row is
// optional: without it, the next coordinator writes the markers again.
const linger = 10 * time.Millisecond

// writer persists the row to the log. Changes are numbered, and a write includes all changes so far.
type writer struct {
	wanted, sent, durable uint64

	token    uint64    // of the write in flight, or 0
	lazyAt   time.Time // not zero: when to write a change that no request waits for
	retryAt  time.Time // not zero: the last write has failed, and the next waits until then
	failures int
	err      error
}

func (w *writer) want() { w.wanted, w.lazyAt = w.wanted+1, time.Time{} }

func (w *writer) settled() bool { return w.durable == w.wanted && w.lazyAt.IsZero() }

func (w *writer) wake() time.Time { return earliest(w.lazyAt, w.retryAt) }

// changed records that the row has changed.
func (c *Coordinator) changed() {
	c.row.UpdatedMs = c.wallMs()
	c.log.want()
}

func (c *Coordinator) write() {
	w := &c.log
	if !w.lazyAt.IsZero() && !c.now.Before(w.lazyAt) {
		w.want()
	}
	if w.token != 0 || w.durable == w.wanted || c.now.Before(w.retryAt) {
		return
	}
	r := c.row
	switch r.State {
	case Ongoing:
		r.Partitions = union(r.Partitions, c.expected)
	case Dead:
		r.UpdatedMs = c.wallMs()
	}
	c.token++
	w.token, w.sent, w.retryAt = c.token, w.wanted, time.Time{}
	c.eff.Appends = append(c.eff.Appends, Append{w.token, r.Frame()})
}

// onAppended handles the result of a write. A failed write may be in the log anyway, so nothing is rolled back: the row is
// rewritten until the log has it, or the term is over.
func (c *Coordinator) onAppended(in Appended) {
	w := &c.log
	if w.token == 0 || in.Token != w.token {
		return
	}
	w.token, w.err = 0, in.Err
	switch code := fault.CodeOf(in.Err); {
	case in.Err == nil:
		w.durable, w.failures = w.sent, 0
		c.release()
	case code == fault.FencedLeaderEpoch, code == fault.UnknownLeaderEpoch, code == fault.NotLeader,
		code == fault.LeaderNotAvailable, code == fault.Closing, code == fault.NotCoordinator:
		c.stop(in.Err)
	default:
		w.failures++
		w.retryAt = c.now.Add(retryBackoff.Delay(w.failures - 1))
	}
}

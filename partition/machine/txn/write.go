package txn

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// linger is how long the row of a completed transaction waits for the first of the next, which stands in for it. Nobody
// needs it: without it the next coordinator writes the markers once more.
const linger = 10 * time.Millisecond

// writer keeps the log up with the row. Changes are counted; a write carries all so far.
type writer struct {
	wanted, sent, durable uint64

	token    uint64    // of the write under way, or 0
	lazyAt   time.Time // not zero: there is a change that nobody waits for, to be written then
	againAt  time.Time // not zero: the last write has failed, and the next waits until then
	failures int
	err      error
}

func (w *writer) want() { w.wanted, w.lazyAt = w.wanted+1, time.Time{} }

func (w *writer) settled() bool { return w.durable == w.wanted && w.lazyAt.IsZero() }

func (w *writer) wake() time.Time { return earliest(w.lazyAt, w.againAt) }

// changed notes that the row is another.
func (c *Coordinator) changed() {
	c.row.UpdatedMs = c.wallMs()
	c.log.want()
}

func (c *Coordinator) write() {
	w := &c.log
	if !w.lazyAt.IsZero() && !c.now.Before(w.lazyAt) {
		w.want()
	}
	if w.token != 0 || w.durable == w.wanted || c.now.Before(w.againAt) {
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
	w.token, w.sent, w.againAt = c.token, w.wanted, time.Time{}
	c.eff.Appends = append(c.eff.Appends, Append{w.token, r.Frame()})
}

// onAppended takes the end of a write. One that failed may be in the log all the same, so nothing is taken back: the row is
// written until the log has it, or the term is over.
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
		w.againAt = c.now.Add(retryBackoff.Delay(w.failures - 1))
	}
}

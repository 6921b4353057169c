package txn

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// waiter is a request without a response yet.
type waiter struct {
	in       Request
	req      ReqID
	deadline time.Time
	waited   bool // it has been parked

	verdict        // once it is held
	change  uint64 // which the log must have
}

// verdict is the outcome of a request.
type verdict struct {
	answer any
	err    error
	later  bool // it can't be decided yet
	sure   bool // it is valid even if another coordinator has taken over
}

func (c *Coordinator) request(w waiter) {
	if n := len(c.parked) + len(c.held); n >= c.set.MaxWaiting {
		c.reply(w.req, nil, fault.New(fault.ConcurrentTransactions, "%d requests of transactional id %q wait already", n, c.row.ID).
			WithHint("try again in a moment"))
		return
	}
	c.decide(w)
}

func (c *Coordinator) decide(w waiter) {
	switch in := w.in.(type) {
	case Init:
		w.verdict = c.onInit(in)
	case Add:
		w.verdict = c.onAdd(in)
	case End:
		w.verdict = c.onEnd(in)
		if in.Await && in.Bump && w.err == nil && !w.later {
			w.later, w.sure = c.row.State.ending(), w.waited // markers follow only from what the log has
		}
	case Abort:
		w.verdict = c.onAbort(w.waited)
	}
	if !w.later && !w.sure && CheckID(c.row.ID) == nil {
		c.log.want()
	}
	w.change = c.log.wanted
	switch {
	case w.later:
		w.waited = true
		c.parked = append(c.parked, w)
	case c.log.durable < w.change:
		c.held = append(c.held, w)
	default:
		c.reply(w.req, w.answer, w.err)
		return
	}
	c.nextAt = earliest(c.nextAt, w.deadline)
}

// unpark decides all parked requests again.
func (c *Coordinator) unpark() {
	parked := c.parked
	c.parked = nil
	for _, w := range parked {
		c.decide(w)
	}
}

// release responds to the requests whose row is in the log.
func (c *Coordinator) release() {
	c.held = slices.DeleteFunc(c.held, func(w waiter) bool {
		if w.change <= c.log.durable {
			c.reply(w.req, w.answer, w.err)
		}
		return w.change <= c.log.durable
	})
	if len(c.held)+len(c.parked) == 0 {
		c.nextAt = time.Time{}
	}
}

// dropLate fails the requests whose deadline has passed.
func (c *Coordinator) dropLate() {
	if c.nextAt.IsZero() || c.now.Before(c.nextAt) {
		return
	}
	c.nextAt = time.Time{}
	late := func(w waiter) bool {
		if w.deadline.IsZero() || c.now.Before(w.deadline) {
			c.nextAt = earliest(c.nextAt, w.deadline)
			return false
		}
		c.reply(w.req, nil, c.tooLate(w))
		return true
	}
	c.parked, c.held = slices.DeleteFunc(c.parked, late), slices.DeleteFunc(c.held, late)
}

func (c *Coordinator) tooLate(w waiter) error {
	if w.later && c.row.State.ending() {
		return fault.New(fault.ConcurrentTransactions, "the last transaction of %q is still ending%s", c.row.ID, c.marks.trouble()).
			WithHint("try again in a moment")
	}
	why := "it took too long"
	if c.log.err != nil {
		why = c.log.err.Error()
	}
	return fault.New(fault.CoordinatorNotAvailable, "store the state of transactional id %q: %s", c.row.ID, why).
		WithHint("try again: the request may have taken effect")
}

// newID takes the spare producer id, or requests one.
func (c *Coordinator) newID() (id record.ProducerID, ok bool) {
	id, c.spare = c.spare, record.NoProducer
	if id == record.NoProducer && !c.allocating {
		c.allocating, c.eff.Allocate = true, true
	}
	return id, id != record.NoProducer
}

func (c *Coordinator) onAllocated(in Allocated) {
	c.allocating = false
	if in.Err == nil {
		c.spare = in.ID
		c.unpark()
		return
	}
	for _, w := range c.parked {
		c.reply(w.req, nil, fault.New(fault.CoordinatorNotAvailable, "get a producer id for %q: %w", c.row.ID, in.Err).
			WithHint("try again in a moment"))
	}
	c.parked = nil
}

package stream

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// maxWaiters bounds the requests that wait for the index or for a save.
const maxWaiters = 1 << 17

// waiter is a request that waits for the index to have what was stable when it arrived.
type waiter struct {
	Request // Body is nil once it is rejected, or served out of turn
	arrived time.Time
	due     time.Time
	timer   timer
}

func (c *Core) onRequest(r Request) {
	c.see(r.View)
	p, publishes := r.Body.(Publish)
	_, pauses := r.Body.(Pause)
	switch waiting := len(c.waiters) + len(c.saver.waiting); {
	case !r.View.Leads:
		c.reply(r.Req, unapplied.Mark(c.deposed()))
	case r.Body == nil:
		c.reply(r.Req, c.unknownRequest(nil))
	case pauses:
		c.pause()
		c.flush(r.Req)
	case publishes:
		c.indexWanted = true
		c.onPublish(r, p)
	case waiting >= maxWaiters:
		c.reply(r.Req, fault.New(fault.ThrottlingQuotaExceeded, "%d requests wait at the stream of %s already", waiting, c.name).
			WithHint("slow down and try again"))
	default:
		w := &waiter{Request: r, arrived: c.now, due: c.lastMoment(r.Deadline)}
		switch r.Body.(type) {
		case Settle, Flush, Acquire, Acknowledge:
			w.View.LastStable = 0 // it concerns records that were already delivered
		}
		w.timer.fire = func() { c.refuse(w, c.notYet()) }
		c.timers.set(&w.timer, w.due)
		c.waiters = append(c.waiters, w)
	}
}

// pause first serves the requests that arrived earlier, so that the next leader does not deliver acknowledged records again.
func (c *Core) pause() {
	if !c.paused && c.stopped == nil {
		c.serveUnindexed()
		if c.follow(); c.stopped != nil { // expired records must go before anything is served
			return
		}
		c.mark()
		c.serve()
		c.serveAcknowledgements()
		c.tend() // passes the changes to the saver
	}
	c.paused = true
}

// serveAcknowledgements handles the acknowledgements that stand behind requests that wait for the index to catch up.
func (c *Core) serveAcknowledgements() {
	if !c.ready() {
		return
	}
	for _, w := range c.waiters {
		switch w.Body.(type) {
		case PutQueue, DeleteQueue, ResetQueue: // these may change what a later acknowledgement means
			return
		case Settle, Acknowledge:
			c.timers.stop(&w.timer)
			if err := c.handle(w); err != nil {
				c.reply(w.Req, err)
			}
			w.Body = nil
		}
	}
}

// serve handles requests in order, as far as the index has caught up.
func (c *Core) serve() {
	for {
		if c.serving {
			c.sweep()
		}
		c.tend()
		for len(c.waiters) > 0 && c.waiters[0].Body == nil {
			c.waiters[0], c.waiters = nil, c.waiters[1:]
		}
		if len(c.waiters) == 0 || !c.ready() || c.waiters[0].View.LastStable > c.index.End() || c.awaitsBoundary(c.waiters[0]) {
			return
		}
		w := c.waiters[0]
		c.waiters[0], c.waiters = nil, c.waiters[1:]
		c.timers.stop(&w.timer)
		if err := c.handle(w); err != nil {
			c.reply(w.Req, err)
		}
	}
}

// handle responds to a request, now or later, or returns its error.
func (c *Core) handle(w *waiter) error {
	switch r := w.Body.(type) {
	case Take:
		return c.take(w, r)
	case Settle:
		return c.settle(w.Req, r)
	case Reserve:
		return c.reserve(w, r)
	case Acquire:
		return c.acquire(w.Req, r)
	case Acknowledge:
		return c.acknowledge(w.Req, r)
	case OpenShare:
		return c.openShare(w.Req, r)
	case DescribeShare:
		return c.describeShare(w.Req, r)
	case Flush:
		c.flush(w.Req)
		return nil
	case CheckMissed:
		c.checkMissed(w.Req)
		return nil
	case CheckSchedules:
		c.checkSchedules(w.Req)
		return nil
	case Describe:
		return c.describe(w.Req, r)
	case Find:
		return c.find(w.Req, r)
	case Tail:
		return c.onTail(w, r)
	case Purge:
		return c.purge(w.Req, r)
	case Remove:
		return c.remove(w.Req, r)
	case CheckRemove:
		return c.checkRemove(w.Req, r)
	case PutQueue:
		return c.putQueue(w.Req, r)
	case DeleteQueue:
		return c.deleteQueue(w.Req, r.Name)
	case PauseQueue:
		return c.pauseQueue(w.Req, r)
	case ResetQueue:
		return c.resetQueue(w.Req, r)
	case DescribeQueues:
		return c.describeQueues(w.Req, r)
	}
	return c.unknownRequest(w.Body)
}

func (c *Core) unknownRequest(body any) error {
	return fault.New(fault.InvalidRequest, "the stream of %s knows no request of type %T", c.name, body)
}

func (c *Core) refuse(w *waiter, err error) {
	if w.Body != nil {
		w.Body = nil
		c.timers.stop(&w.timer)
		c.reply(w.Req, err)
	}
}

// refuseAll fails all unprocessed requests with the reason why the incarnation ends.
func (c *Core) refuseAll() {
	for _, w := range c.waiters {
		c.refuse(w, c.stopped)
	}
	for _, p := range c.pub.line {
		c.abandon(p, c.stopped)
	}
}

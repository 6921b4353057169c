package stream

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
)

// Limits of one Taken.
const (
	maxTakeBytes   = 4 << 20
	maxTakeRecords = 1 << 14
)

// taker is a Take or Reserve that waits.
type taker struct {
	Take
	reserves bool
	req      ReqID
	at       *slot
	timer    timer
	award    *Award // with Claims
}

func (c *Core) take(w *waiter, t Take) error {
	s, err := c.use(t.Name)
	if err != nil {
		return err
	}
	c.moveToIndex(s)
	k := &taker{Take: t, req: w.Req, at: s}
	if t.Claims != nil {
		c.openClaims(k)
	}
	c.await(w, k, s.q.Config().MaxWaiting)
	return nil
}

// await serves a taker now, or lets it wait for its turn.
func (c *Core) await(w *waiter, k *taker, maxWaiting int) {
	s := k.at
	s.used, s.takers, c.takers[k.req] = c.now, append(s.takers, k), k
	c.serveTakers(s)
	switch until := earlier(w.arrived.Add(k.Wait), w.due); {
	case c.takers[k.req] == nil:
	case !until.After(c.now):
		c.giveUp(k)
	case len(s.takers) > maxWaiting:
		c.dismiss(k, fault.New(fault.ThrottlingQuotaExceeded, "%d takes wait at queue %q already", len(s.takers)-1, s.name).
			WithHint("let fewer wait, or allow the queue more"))
	default:
		k.timer.fire = func() { c.giveUp(k) }
		c.timers.set(&k.timer, until)
	}
}

// serveTakers delivers the available records, in turn. Each gets a share, so that one worker does not take all while others idle.
func (c *Core) serveTakers(s *slot) {
	if s.pins {
		c.dismissUnclaimed(s)
	}
	for {
		if s.priorities != nil {
			c.serveClaims(s)
		}
		next := slices.IndexFunc(s.takers, func(k *taker) bool { return k.Claims == nil })
		if next < 0 || !s.q.Ready(c.wall) {
			return
		}
		k, taken := s.takers[next], Taken{}
		if k.reserves {
			if !c.grant(k) {
				return
			}
			continue
		}
		if k.Records > 0 {
			share := maxTakeRecords
			if n := int64(len(s.takers)); n > 1 {
				share = int(min(max((s.q.Pending()+n-1)/n, 1), maxTakeRecords))
			}
			taken.Deliveries, taken.TooLarge = c.handOut(s.q, k.Take, min(k.Records, share))
		}
		c.deliver(k, taken)
	}
}

// deliver responds with what was handed out.
func (c *Core) deliver(k *taker, taken Taken) {
	for _, d := range taken.Deliveries {
		c.out.Counts.Delivered++
		if d.Count > 1 {
			c.out.Counts.Redelivered++
		}
	}
	taken.Ready = k.at.q.Ready(c.wall)
	c.answer(k, taken)
}

// handOut enforces the engine's byte limit, which does not set TooLarge.
func (c *Core) handOut(q *queue.Queue, t Take, records int) (deliveries []queue.Delivery, tooLarge bool) {
	ask := queue.Ask{Records: records, Bytes: t.Bytes, Extra: t.Extra, Strict: t.Strict, Holder: t.Holder}
	if t.Bytes <= 0 || t.Bytes > maxTakeBytes {
		capped := ask
		capped.Bytes, capped.Strict = maxTakeBytes, true
		deliveries, _ = q.Take(c.wall, capped)
		if len(deliveries) > 0 {
			return deliveries, false
		}
		ask.Records = 1
	}
	return q.Take(c.wall, ask)
}

// giveUp ends a wait with an empty response.
func (c *Core) giveUp(k *taker) {
	if k.reserves {
		c.dismiss(k, Reserved{})
		return
	}
	hold := c.holdOf(k.at, k.at.q.Hold(c.wall))
	if hold == queue.NotHeld && k.Claims != nil {
		hold = queue.HeldPriority
	}
	c.answer(k, Taken{Hold: hold, Ready: hold == queue.NotHeld})
}

func (c *Core) holdOf(s *slot, h queue.Hold) queue.Hold {
	blocked := c.blockedByTransaction()
	if s.q.Unindexed() {
		blocked = c.view.Open && s.q.ReadsCommitted()
	}
	if h == queue.HeldEmpty && blocked {
		return queue.HeldOpen
	}
	return h
}

func (c *Core) answer(k *taker, t Taken) {
	t.Delivered, t.AckWait, t.Version = k.at.q.Delivered(), k.at.q.Config().AckWait, k.at.version
	if t.Award = k.award; k.Claims != nil {
		c.closeClaims(k, t.Deliveries)
	}
	c.dismiss(k, t)
}

func (c *Core) dismiss(k *taker, answer any) {
	s := k.at
	if i := slices.Index(s.takers, k); i == 0 {
		s.takers[0], s.takers = nil, s.takers[1:]
	} else {
		s.takers = slices.Delete(s.takers, i, i+1)
	}
	s.used = c.now
	delete(c.takers, k.req)
	c.timers.stop(&k.timer)
	c.touch(s)
	c.reply(k.req, answer)
}

func (c *Core) onCancel(req ReqID) {
	if k := c.takers[req]; k != nil {
		c.giveUp(k)
		return
	}
	i, found := slices.BinarySearchFunc(c.waiters, req, func(w *waiter, req ReqID) int { return cmp.Compare(w.Req, req) })
	if !found {
		return
	}
	if _, ok := c.waiters[i].Body.(Reserve); ok {
		c.refuse(c.waiters[i], c.notYet())
	}
	if t, ok := c.waiters[i].Body.(Take); ok { // it keeps its turn, so that its response describes the queue
		t.Wait = 0
		c.waiters[i].Body = t
		if !c.serving {
			c.refuse(c.waiters[i], c.notYet())
		}
	}
}

func (c *Core) settle(req ReqID, r Settle) error {
	s, err := c.use(r.Name)
	if err != nil {
		return err
	}
	c.moveToIndex(s)
	s.used = c.now
	c.out.Counts.Settled += len(r.Settlements)
	c.releaseUnsent(s, r.Settlements)
	if err := s.q.Settle(c.wall, r.Settlements); err != nil {
		return err
	}
	if r.Durable && (!s.q.Config().Transient || c.retaining()) {
		c.replySaved(req, Done{})
	} else {
		c.reply(req, Done{})
	}
	return nil
}

package kafka

// A client that is over its quota is answered at once, with the time for which nothing more of it is read (KIP-219). Older
// versions do not know that they are to wait, and would take the silence for a fault: their answer waits instead.
//
// A Produce is charged by the reader, before the next request is read and also where it has no answer. All others are charged by
// the writer, when their cost is known. While there is no quota at all, nothing is measured.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// meter is what quotas need to know of one request.
type meter struct {
	use   listener.Use  // not charged yet
	pause time.Duration // that the client is told of
	until time.Time     // when that is over
}

// meterFor returns a meter for a request of a key, nil where it counts for no quota. A login never does: it must not be late.
func (c *conn) meterFor(key int16) *meter {
	q := c.s.o.Security.Quotas
	if q == nil || !q.Any() || !c.login.admitted || ofSASL(key) {
		return nil
	}
	return &meter{}
}

// start returns when work begins that stop adds to the request's. Both are free without a meter.
func (m *meter) start() (began time.Time) {
	if m != nil {
		began = time.Now()
	}
	return began
}

func (m *meter) stop(began time.Time) {
	if m != nil {
		m.use.Busy += time.Since(began)
	}
}

// spend charges what k has used so far, and returns the pause that is due.
func (k *call) spend() time.Duration {
	use := k.meter.use
	k.meter.use = listener.Use{}
	return k.conn.s.o.Security.Quotas.Charge(k.who, use)
}

// slowDown has the answer to k tell of a pause, and the reader keep it.
func (k *call) slowDown(pause time.Duration) {
	if pause <= 0 {
		return
	}
	until := time.Now().Add(pause)
	k.meter.pause, k.meter.until = pause, until
	for held := &k.conn.held; ; {
		if before := held.Load(); before != nil && before.After(until) || held.CompareAndSwap(before, &until) {
			return
		}
	}
}

// hold makes the reader wait until its pause is over; size is that of the frame that has begun. False means that the connection ends.
func (c *conn) hold(size int) bool {
	for until := c.held.Load(); until != nil; until = c.held.Load() {
		if !c.sleep(*until) {
			return false
		}
		c.held.CompareAndSwap(until, nil)
		c.readDeadline(c.s.o.transferTimeout(size))
	}
	return true
}

// sleep waits until a time; false means that the connection ends before.
func (c *conn) sleep(until time.Time) bool {
	over := time.NewTimer(time.Until(until))
	defer over.Stop()
	select {
	case <-over.C:
		return true
	case <-c.stop:
		return false
	}
}

// throttle charges a call that is about to be answered, and returns the milliseconds that its answer tells.
func (w *writer) throttle(k *call) int32 {
	if k.key != keyProduce {
		k.slowDown(max(k.spend(), k.meter.pause))
	}
	if k.meter.pause == 0 {
		return 0
	}
	r := kmsg.ResponseForKey(k.key)
	r.SetVersion(k.version)
	if told, ok := r.(kmsg.ThrottleResponse); ok {
		if _, waitsItself := told.Throttle(); !waitsItself {
			w.flush()
			w.c.sleep(k.meter.until)
		}
	}
	return int32((k.meter.pause + time.Millisecond - 1) / time.Millisecond)
}

// overdrawn reports whether the client of a Fetch owes more than one pause pays for. It gets no records then: else one large
// answer after each pause would take it past any quota.
func (k *call) overdrawn() bool {
	if k.meter == nil {
		return false
	}
	if k.meter.use.Fetched = 1; k.spend() < listener.MaxPause { // the least use that asks about fetched bytes
		return false
	}
	k.meter.pause = listener.MaxPause
	return true
}

package kafka

// Quotas on bytes (KIP-13) and on request time (KIP-124). A client over its quota gets its response at once, with the throttle
// time during which its connection is not read (KIP-219). Clients of older versions do not know that they must wait, and would
// treat the silence as a failure, so their response is delayed instead.
//
// A Produce is charged by the reader before the next request is read, even if it has no response. All other requests are charged
// by the writer, when their cost is known. While no quota exists, nothing is measured.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// meter is the quota accounting of one request.
type meter struct {
	use   listener.Use  // not charged yet
	pause time.Duration // the throttle time reported to the client
	until time.Time     // when the throttle time ends
}

// meterFor returns a meter for a request with this API key, or nil if no quota applies. SASL requests are exempt, because
// re-authentication must not be late.
func (c *conn) meterFor(key int16) *meter {
	q := c.s.o.Security.Quotas
	if q == nil || !q.Any() || !c.login.admitted || ofSASL(key) {
		return nil
	}
	return &meter{}
}

// start returns the start time of work that stop adds to the request time. Both cost nothing on a nil meter.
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

// spend charges what k has used so far, and returns the throttle time.
func (k *call) spend() time.Duration {
	use := k.meter.use
	k.meter.use = listener.Use{}
	return k.conn.s.o.Security.Quotas.Charge(k.who, use)
}

// slowDown puts a throttle time into the response to k, and makes the reader observe it.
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

// hold blocks the reader until its throttle time is over. It returns false if the connection is closing.
func (c *conn) hold() bool {
	for until := c.held.Load(); until != nil; until = c.held.Load() {
		if !c.sleep(*until) {
			return false
		}
		c.held.CompareAndSwap(until, nil)
	}
	return true
}

// sleep waits until the given time. It returns false if the connection closes first.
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

// throttle charges a call whose response is about to be written, and returns the response's throttle time in milliseconds.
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

// overdrawn reports whether the client of a Fetch is further over its quota than the longest throttle time makes up for. It then
// gets no records, since one large response after each throttle time would otherwise exceed any quota.
func (k *call) overdrawn() bool {
	if k.meter == nil {
		return false
	}
	k.meter.use.Fetched = 1 // the smallest use that checks the fetch quota
	if k.spend() < listener.MaxThrottleTime {
		return false
	}
	k.meter.pause = listener.MaxThrottleTime
	return true
}

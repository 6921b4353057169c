package jetstream

import (
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// held reports whether the client of a pull is throttled by its quota. The pump wakes when the throttle time ends.
func (p *pump) held(w *pull) bool {
	if w.session == nil {
		return false
	}
	until := w.session.heldUntil.Load()
	return until != nil && !p.due(*until)
}

// bill charges what a pull has received to its client's quota. Pushed messages are charged to one of the subscribers.
func (p *pump) bill(w *pull) {
	s, bytes := p.cs.s, w.unbilled
	w.unbilled = 0
	if bytes == 0 || !s.metered() {
		return
	}
	if w.session != nil {
		w.session.fetched(bytes)
	} else if who, found := p.subscriber(); found {
		if until := p.now.Add(s.quotas.Charge(who, listener.Use{Fetched: bytes})); until.After(p.pace.until) {
			p.pace.until = until
		}
	}
}

func (s *Service) metered() bool { return s.quotas != nil && s.quotas.Any() }

// fetched charges bytes to the client's quota. While the client is over its quota, its pulls and gets wait.
func (c *session) fetched(bytes int) {
	if !c.s.metered() {
		return
	}
	if pause := c.s.quotas.Charge(c.who, listener.Use{Fetched: bytes}); pause > 0 {
		until := c.s.now().Add(pause)
		c.heldUntil.Store(&until)
	}
}

// awaitThrottle blocks the reader while the client is throttled.
func (c *session) awaitThrottle() {
	until := c.heldUntil.Load()
	if until == nil {
		return
	}
	if pause := until.Sub(c.s.now()); pause > 0 {
		select {
		case <-time.After(pause):
		case <-c.client.Gone():
		}
	}
}

package jetstream

import (
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// held reports whether the client of a pull has had its share for now. The pump wakes when that is over.
func (p *pump) held(w *pull) bool {
	if w.session == nil {
		return false
	}
	until := w.session.heldUntil.Load()
	return until != nil && !p.due(*until)
}

// bill counts what a pull has got for the quota of its client. What is pushed counts for one of the subscribers.
func (p *pump) bill(w *pull) {
	s, bytes := p.cs.s, w.unbilled
	if w.unbilled = 0; bytes == 0 || !s.metered() {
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

// fetched counts bytes for the client's quota. Where it is over that, its pulls and gets wait.
func (c *session) fetched(bytes int) {
	if !c.s.metered() {
		return
	}
	if pause := c.s.quotas.Charge(c.who, listener.Use{Fetched: bytes}); pause > 0 {
		until := c.s.now().Add(pause)
		c.heldUntil.Store(&until)
	}
}

// awaitShare blocks the reader while the client has had its share.
func (c *session) awaitShare() {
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

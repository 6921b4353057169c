package jetstream

import (
	"sync"
	"sync/atomic"
)

// consumerKey names a consumer as clients do.
type consumerKey struct{ stream, name string }

// consumers serves the consumer API. A consumer is a queue, and the broker holds all of its durable state. The gateway keeps only
// the clients waiting on this node (pump), and the deliver subjects of push consumers (pushed).
type consumers struct {
	s     *Service
	pulls atomic.Int64 // that wait on this node

	// The sender's callbacks take mu, so the sender is never called while mu is held.
	mu       sync.Mutex
	pumps    map[consumerKey]*pump
	pushes   map[consumerKey]*pushed
	listing  bool // a goroutine is listing the cluster's push consumers
	listMore bool // it has to list them once more
}

func newConsumers(s *Service) *consumers {
	cs := &consumers{s: s, pumps: map[consumerKey]*pump{}, pushes: map[consumerKey]*pushed{}}
	s.sender.Hear(cs.heard)
	cs.discover()
	return cs
}

// close stops the subject watches. The pumps notice by themselves that the service is closing, and the service waits for them.
func (cs *consumers) close() {
	cs.mu.Lock()
	pushes := cs.pushes
	cs.pushes = map[consumerKey]*pushed{}
	cs.mu.Unlock()
	for _, e := range pushes {
		e.stop()
	}
}

// pumpOf returns the pump of a consumer, starting it if necessary, or nil once the service closes. The caller holds mu.
func (cs *consumers) pumpOf(key consumerKey) *pump {
	p := cs.pumps[key]
	if p == nil {
		p = newPump(cs, key)
		if !cs.s.spawn(p.run) {
			return nil
		}
		cs.pumps[key] = p
	}
	return p
}

// running returns the pump of a consumer, or nil.
func (cs *consumers) running(key consumerKey) *pump {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.pumps[key]
}

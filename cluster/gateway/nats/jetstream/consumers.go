package jetstream

import (
	"sync"
	"sync/atomic"
)

// consumerKey names a consumer as clients do.
type consumerKey struct{ stream, name string }

// consumers serves what is asked of consumers. A consumer is a queue, and all that it must remember is behind the port. The
// door keeps who waits here (pump), and which subjects push consumers deliver to (pushed).
type consumers struct {
	s     *Service
	pulls atomic.Int64 // that wait on this member

	// The sender's callbacks take mu, so the sender is never called with it.
	mu       sync.Mutex
	pumps    map[consumerKey]*pump
	pushes   map[consumerKey]*pushed
	listing  bool // a goroutine asks for the push consumers of the cluster
	listMore bool // and has to ask once more
}

func newConsumers(s *Service) *consumers {
	cs := &consumers{s: s, pumps: map[consumerKey]*pump{}, pushes: map[consumerKey]*pushed{}}
	s.sender.Hear(cs.heard)
	cs.discover()
	return cs
}

// close stops listening. The pumps see by themselves that the service closes, and it waits for them.
func (cs *consumers) close() {
	cs.mu.Lock()
	pushes := cs.pushes
	cs.pushes = map[consumerKey]*pushed{}
	cs.mu.Unlock()
	for _, e := range pushes {
		e.stop()
	}
}

// pumpOf returns the pump of a consumer, which it starts if there is none; nil once the service closes. The caller holds mu.
func (cs *consumers) pumpOf(key consumerKey) *pump {
	p := cs.pumps[key]
	if p == nil {
		if p = newPump(cs, key); !cs.s.spawn(p.run) {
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

package metadata

import "sync"

// tableNews signals new metadata tables. The zero value is ready, and it is safe for concurrent use.
type tableNews struct {
	mu      sync.Mutex
	awaited chan struct{} // nil without waiters
}

// next is closed at the next table. A caller that takes it before reading the table misses no change.
func (n *tableNews) next() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.awaited == nil {
		n.awaited = make(chan struct{})
	}
	return n.awaited
}

// tell is called when a table has been published.
func (n *tableNews) tell() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.awaited != nil {
		close(n.awaited)
		n.awaited = nil
	}
}

package places

import (
	"sync"

	"github.com/millstream-io/millstream/proto/fault"
)

// Counter counts the open calls and streams. One user or address leaves an eighth of them to others. It is safe for concurrent use.
type Counter struct {
	limit int

	mu       sync.Mutex
	total    int
	byClient map[string]int
}

// New returns a counter with limit places.
func New(limit int) *Counter { return &Counter{limit: limit, byClient: map[string]int{}} }

// Take takes a place without waiting. Error: fault.ThrottlingQuotaExceeded.
func (p *Counter) Take(client string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	const hint = "retry in a moment, with fewer streams"
	switch own := p.byClient[client]; {
	case p.total >= p.limit:
		return fault.New(fault.ThrottlingQuotaExceeded, "%d calls and streams are open on this node, which is its limit", p.total).
			WithHint(hint)
	case own >= p.limit-p.limit/8:
		return fault.New(fault.ThrottlingQuotaExceeded, "%s has %d calls and streams open on this node, which is the limit", client, own).
			WithHint(hint)
	}
	p.total++
	p.byClient[client]++
	return nil
}

// Give returns a place.
func (p *Counter) Give(client string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total--
	if p.byClient[client]--; p.byClient[client] == 0 {
		delete(p.byClient, client)
	}
}

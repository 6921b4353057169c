package engine

import "time"

// Stalled returns how long a write has waited while its class finished no group; 0 if no write waits. It does not touch the disk,
// which may hang.
func (s *Store) Stalled() (longest time.Duration) {
	now := s.o.Now()
	for _, c := range s.classes {
		c.mu.Lock()
		if c.owed > 0 {
			longest = max(longest, now.Sub(c.owedSince))
		}
		c.mu.Unlock()
	}
	return longest
}

// progressed notes that a group has been settled.
func (c *class) progressed(g *group) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, it := range g.items {
		if it.owed {
			c.owed--
		}
	}
	if c.owed > 0 {
		c.owedSince = c.s.o.Now()
	}
}

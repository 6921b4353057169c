package stream

import "time"

// minRewind is the smallest step of the median clock that the queues are told of.
const minRewind = 5 * time.Second

// SetClock tells the core how far the times of the following Steps are ahead of the median clock of the cluster.
func (c *Core) SetClock(ahead time.Duration) { c.ahead = ahead }

// own returns the node's own time at which the median clock will read t, with the monotonic reading of the Step. Zero stays zero.
func (c *Core) own(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return c.now.Add(t.Sub(c.wall))
}

// setTime begins a Step. If the median clock has stepped, as when all clocks are set, ack waits must keep their length.
func (c *Core) setTime(now time.Time) {
	wall := now.Round(0).Add(-c.ahead)
	back, isFirst := c.wall.Add(now.Sub(c.now)).Sub(wall), c.wall.IsZero()
	if c.now, c.wall = now, wall; isFirst || back.Abs() < minRewind {
		return
	}
	for _, name := range c.names {
		s := c.queues[name]
		s.q.Rewind(back)
		if c.serves(s) {
			c.touch(s)
		}
	}
}

package budget

import "math"

// Hold makes the account hold exactly n bytes, and returns the most that it should hold next: n and half of what is free for its
// client, or less than n if the pool is overfull. It never waits. It is for buffers that work at any size, such as a task's: one that
// waited for memory could wait for a task that waits for it. A nil Account returns math.MaxInt64.
func (a *Account) Hold(n int64) (most int64) {
	if a == nil {
		return math.MaxInt64
	}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	if more := n - a.regular - a.large; more >= 0 {
		a.charge(more, false)
	} else {
		a.giveBack(-more)
	}
	room := a.room()
	return max(0, n+min(room, room/2))
}

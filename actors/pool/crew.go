package pool

import (
	"sync"
	"time"
)

// Crew is a goroutine group for jobs that mostly wait. Each job starts at once on its own goroutine, so the caller must limit
// their number. The zero value is ready to use. Safe for concurrent use.
type Crew struct {
	mu    sync.Mutex
	busy  int
	quiet chan struct{} // closed when the last job returns; nil unless Wait is in progress
}

// Start runs a job and returns at once. The job must recover from its own panics.
func (c *Crew) Start(job func()) {
	c.mu.Lock()
	c.busy++
	c.mu.Unlock()
	go func() {
		defer c.leave()
		job()
	}()
}

func (c *Crew) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy--
	if c.busy == 0 && c.quiet != nil {
		close(c.quiet)
		c.quiet = nil
	}
}

// Busy returns the number of jobs that have not returned.
func (c *Crew) Busy() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.busy
}

// Wait blocks until all jobs have returned or the timeout has passed, and returns how many are still running.
func (c *Crew) Wait(timeout time.Duration) (left int) {
	c.mu.Lock()
	if c.busy == 0 {
		c.mu.Unlock()
		return 0
	}
	if c.quiet == nil {
		c.quiet = make(chan struct{})
	}
	quiet := c.quiet
	c.mu.Unlock()
	over := time.NewTimer(timeout)
	defer over.Stop()
	select {
	case <-quiet:
	case <-over.C:
	}
	return c.Busy()
}

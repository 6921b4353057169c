package router

import (
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/nats"
)

// watch is a function that waits for a change.
type watch struct {
	changed func()
	due     atomic.Bool // a call is pending, so that many changes cost one call
	stopped atomic.Bool
}

// watches are those of one subject.
type watches map[*watch]struct{}

// watchedTokens is how many tokens distinguish watches. Each token takes a tree node, and a subject may have thousands.
const watchedTokens = 16

// watchedPart truncates a subject or a filter to watchedTokens. Whatever matched before still matches.
func watchedPart(s string) string {
	for i, dots := 0, 0; i < len(s); i++ {
		if s[i] == '.' {
			dots++
			if dots == watchedTokens {
				return s[:i]
			}
		}
	}
	return s
}

// Watch implements Sender. A call of changed that has begun may end after stop has returned.
func (r *Router) Watch(subject string, changed func()) (stop func()) {
	w := &watch{changed: changed}
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.watched.reach(watchedPart(subject))
	if n.value == nil {
		n.value = &watches{}
	}
	(*n.value)[w] = struct{}{}
	return func() {
		if w.stopped.Swap(true) {
			return
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(*n.value, w)
		if len(*n.value) == 0 {
			n.clearValue()
		}
	}
}

// notifyWatches is called, with the lock held, when a group gets its first subscriber or loses its last, on any node. Authenticated
// subscribers differ in their permissions, so it is called for each of them.
func (r *Router) notifyWatches(filter string) {
	r.watched.visitMatching(watchedPart(filter), func(all *watches) {
		for w := range *all {
			r.callbacks.notify(w)
		}
	})
}

// notifyLiteral calls the watches of a filter that has no wildcard.
func (r *Router) notifyLiteral(filter string) {
	if nats.Literal(filter) {
		r.mu.RLock()
		defer r.mu.RUnlock()
		r.notifyWatches(filter)
	}
}

// callbacks runs callbacks on a goroutine that holds no lock, and that exists only while callbacks are pending.
type callbacks struct {
	mu      sync.Mutex
	due     []func()
	running bool
	closed  bool
	done    sync.WaitGroup
}

// notify schedules a call of a watch, unless one is pending. It ignores nil.
func (c *callbacks) notify(w *watch) {
	if w == nil || w.due.Swap(true) {
		return
	}
	c.call(func() {
		w.due.Store(false)
		if !w.stopped.Load() {
			w.changed()
		}
	})
}

func (c *callbacks) call(all ...func()) {
	if len(all) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	c.due = append(c.due, all...)
	if !c.running {
		c.running = true
		c.done.Go(c.run)
	}
}

func (c *callbacks) run() {
	for {
		c.mu.Lock()
		due := c.due
		c.due, c.running = nil, len(due) > 0
		c.mu.Unlock()
		if len(due) == 0 {
			return
		}
		for _, f := range due {
			f()
		}
	}
}

func (c *callbacks) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.done.Wait()
}

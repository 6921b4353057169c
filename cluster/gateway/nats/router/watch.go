package router

import (
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/nats"
)

// watch is a function that waits for a change.
type watch struct {
	changed func()
	due     atomic.Bool // it is going to be called, so that many changes cost one call
	stopped atomic.Bool
}

// watches are those of one subject.
type watches map[*watch]struct{}

// watchedTokens is how many tokens tell watches apart. Each takes a node, and a subject may have thousands.
const watchedTokens = 16

// watchedPart cuts a subject or a filter to watchedTokens. What passed before still does.
func watchedPart(s string) string {
	for i, dots := 0, 0; i < len(s); i++ {
		if s[i] == '.' {
			if dots++; dots == watchedTokens {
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
		if delete(*n.value, w); len(*n.value) == 0 {
			n.vacate()
		}
	}
}

// tellWatches is called, with the lock, when a group has its first listener or has lost its last, here or elsewhere. Listeners with
// a login differ in their rights, so it is called for each of them.
func (r *Router) tellWatches(filter string) {
	r.watched.passing(watchedPart(filter), func(all *watches) {
		for w := range *all {
			r.callers.tell(w)
		}
	})
}

// tellNamed calls the watches of a filter that has no wildcard.
func (r *Router) tellNamed(filter string) {
	if nats.Literal(filter) {
		r.mu.RLock()
		defer r.mu.RUnlock()
		r.tellWatches(filter)
	}
}

// callers calls functions of others on a goroutine that holds no lock, and is there only while some are due.
type callers struct {
	mu      sync.Mutex
	due     []func()
	running bool
	closed  bool
	done    sync.WaitGroup
}

// tell has a watch called, unless that is due already. Nil is nobody.
func (c *callers) tell(w *watch) {
	if w == nil || w.due.Swap(true) {
		return
	}
	c.call(func() {
		if w.due.Store(false); !w.stopped.Load() {
			w.changed()
		}
	})
}

func (c *callers) call(all ...func()) {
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

func (c *callers) run() {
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

func (c *callers) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.done.Wait()
}

package login

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	maxWaiting  = 2 * listener.MaxPending
	maxSlotWait = listener.AuthTimeout / 2 // so that the client still gets the error
)

var errBusy = fault.New(fault.LoginUnavailable, "too many passwords wait to be checked").WithHint("try again")

// limiter limits concurrent key derivations. It serves the waiting addresses round-robin, so an address with a thousand passwords
// delays another by only one.
type limiter struct {
	mu      sync.Mutex
	free    int
	waiting int
	lines   map[string]*line
	round   list.List // of *line, the next one first
}

// line is the waiters of one address. It exists only while it has one.
type line struct {
	from    string
	place   *list.Element
	waiters list.List // of *waiter, the oldest first
}

type waiter struct {
	line   *line // nil once it has stopped waiting
	place  *list.Element
	answer chan error // gets one value; nil grants the slot
}

func newLimiter(atOnce int) *limiter { return &limiter{free: atOnce, lines: map[string]*line{}} }

// take waits for a slot, which the caller gives back. Error: fault.LoginUnavailable.
func (t *limiter) take(ctx context.Context, closed <-chan struct{}, from string) (err error) {
	w := t.join(from)
	if w == nil {
		return nil
	}
	late := time.NewTimer(maxSlotWait)
	defer late.Stop()
	select {
	case err = <-w.answer:
		return err
	case <-late.C:
		err = errBusy
	case <-ctx.Done():
		err = canceled(ctx)
	case <-closed:
		err = errClosing
	}
	t.mu.Lock()
	t.dismiss(w, err)
	t.mu.Unlock()
	if <-w.answer == nil { // the slot was granted at the same moment
		t.give()
	}
	return err
}

// join returns nil if a slot is free at once. If too many wait, the newest waiter of the longest queue is rejected.
func (t *limiter) join(from string) *waiter {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.free > 0 {
		t.free--
		return nil
	}
	l := t.lines[from]
	if l == nil {
		l = &line{from: from}
		l.place, t.lines[from] = t.round.PushBack(l), l
	}
	w := &waiter{line: l, answer: make(chan error, 1)}
	w.place = l.waiters.PushBack(w)
	t.waiting++
	if t.waiting > maxWaiting {
		for _, other := range t.lines {
			if other.waiters.Len() > l.waiters.Len() {
				l = other
			}
		}
		t.dismiss(l.waiters.Back().Value.(*waiter), errBusy)
	}
	return w
}

func (t *limiter) give() {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := t.round.Front()
	if next == nil {
		t.free++
		return
	}
	t.round.MoveToBack(next)
	t.dismiss(next.Value.(*line).waiters.Front().Value.(*waiter), nil)
}

// dismiss sends w its result, unless it has one.
func (t *limiter) dismiss(w *waiter, answer error) {
	l := w.line
	if l == nil {
		return
	}
	l.waiters.Remove(w.place)
	if l.waiters.Len() == 0 {
		t.round.Remove(l.place)
		delete(t.lines, l.from)
	}
	t.waiting--
	w.line = nil
	w.answer <- answer
}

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
	maxTurnWait = listener.LoginTimeout / 2 // so that the client hears why
)

var errBusy = fault.New(fault.LoginUnavailable, "too many passwords wait to be checked").WithHint("try again")

// turns lets a few compute at one time. It goes round the addresses that wait, so one of them with a thousand passwords
// delays another by one.
type turns struct {
	mu      sync.Mutex
	free    int
	waiting int
	lines   map[string]*line
	round   list.List // of *line, the next one first
}

// line is those of one address who wait. It is there only while it has somebody.
type line struct {
	from    string
	place   *list.Element
	waiters list.List // of *waiter, the oldest first
}

type waiter struct {
	line   *line // nil once it waits no more
	place  *list.Element
	answer chan error // gets one: nil is the turn
}

func newTurns(atOnce int) *turns { return &turns{free: atOnce, lines: map[string]*line{}} }

// take waits for a turn, which its caller gives back. Error: fault.LoginUnavailable.
func (t *turns) take(ctx context.Context, closed <-chan struct{}, from string) (err error) {
	w := t.join(from)
	if w == nil {
		return nil
	}
	late := time.NewTimer(maxTurnWait)
	defer late.Stop()
	select {
	case err = <-w.answer:
		return err
	case <-late.C:
		err = errBusy
	case <-ctx.Done():
		err = givenUp(ctx)
	case <-closed:
		err = errClosing
	}
	t.mu.Lock()
	t.dismiss(w, err)
	t.mu.Unlock()
	if <-w.answer == nil { // the turn has come in the same moment
		t.give()
	}
	return err
}

// join returns nil for one who has the turn at once. Where too many wait, the newest of the longest line goes.
func (t *turns) join(from string) *waiter {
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

func (t *turns) give() {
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

// dismiss answers w, unless it has an answer.
func (t *turns) dismiss(w *waiter, answer error) {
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

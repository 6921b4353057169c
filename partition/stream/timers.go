package stream

import (
	"container/heap"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

// timer is something that happens at a time. Its zero value is not set.
type timer struct {
	at    time.Time
	place int // in the heap, from 1
	fire  func()
}

// timers holds those that are set, so that the stream needs one alarm however many queues it has.
type timers []*timer

// set moves a timer to a time; zero takes it out.
func (h *timers) set(t *timer, at time.Time) {
	if t.place > 0 && at.Sub(t.at).Abs() < time.Microsecond { // Core.own varies by nanoseconds from Step to Step
		return
	}
	t.at = at
	switch {
	case t.place == 0 && !at.IsZero():
		heap.Push(h, t)
	case t.place > 0 && at.IsZero():
		heap.Remove(h, t.place-1)
	case t.place > 0:
		heap.Fix(h, t.place-1)
	}
}

func (h *timers) stop(t *timer) { h.set(t, time.Time{}) }

// fire removes and runs all timers that are due.
func (h *timers) fire(now time.Time) {
	for len(*h) > 0 && !(*h)[0].at.After(now) {
		heap.Pop(h).(*timer).fire()
	}
}

// next is zero where none is set.
func (h *timers) next() time.Time {
	if len(*h) == 0 {
		return time.Time{}
	}
	return (*h)[0].at
}

// Len implements heap.Interface.
func (h *timers) Len() int { return len(*h) }

// Less implements heap.Interface.
func (h *timers) Less(i, j int) bool { return (*h)[i].at.Before((*h)[j].at) }

// Swap implements heap.Interface.
func (h *timers) Swap(i, j int) {
	s := *h
	s[i], s[j] = s[j], s[i]
	s[i].place, s[j].place = i+1, j+1
}

// Push implements heap.Interface.
func (h *timers) Push(x any) {
	t := x.(*timer)
	*h = append(*h, t)
	t.place = len(*h)
}

// Pop implements heap.Interface.
func (h *timers) Pop() any {
	s := *h
	t := s[len(s)-1]
	s[len(s)-1], t.place = nil, 0
	*h = s[:len(s)-1]
	return t
}

// earlier returns the earlier of two times, of which zero is never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// retry is the backoff state of a failing operation.
type retry struct {
	delay time.Duration
	at    time.Time // not before
}

var retryBackoff = backoff.Policy{Min: 20 * time.Millisecond, Max: 2 * time.Second}

func (r *retry) failed(now time.Time) {
	r.delay = retryBackoff.Next(r.delay)
	r.at = now.Add(r.delay)
}

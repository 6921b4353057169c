package wake

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
)

// findTime is the timeout of Find.
const findTime = 30 * time.Second

// wakeAtOnce is how many names are woken per message, and wakePause is the backoff after an error.
const (
	wakeAtOnce = 256
	wakePause  = 200 * time.Millisecond
)

// WakerPorts holds the dependencies of a waker. Its functions are called in Receive and must not block.
type WakerPorts struct {
	// Find returns the names that must be active according to the log. done runs exactly once, on any goroutine.
	Find func(deadline time.Time, done func(names []string, err error))
	// Wake activates a name in this term. After an error, such as too many activations, it is retried until the term ends.
	Wake func(name string) error
	// Refused receives the first error of Find, and the first error of Wake with the number of names that wait.
	Refused func(waiting int, err error)
}

// AwaitAwake is echoed as its response once every name from Find has been woken or deferred.
type AwaitAwake struct{}

// Again wakes a name once more, after a backoff, because its activation ended too early.
type Again struct{ Name string }

// Waker returns a kind with one actor on each partition's leader, with the leader's term as its epoch. ports is called once per
// incarnation. Zero ports mean that there is nothing to wake, and the activation stops.
func Waker(kind string, ports func(actors.Identity) WakerPorts, restart supervise.Policy) actors.Kind {
	return actors.Kind{
		Name:    kind,
		Restart: restart,
		New:     func(id actors.Identity) actors.Actor { return &waker{p: ports(id)} },
	}
}

type waker struct {
	p       WakerPorts
	left    []string // names to wake
	tried   bool     // every name has been tried, or one has failed
	refused bool     // an error has been reported
	waiting []actors.Asker
}

type (
	find  struct{}
	found struct {
		names []string
		err   error
	}
	wake struct{}
)

// Receive implements actors.Actor.
func (w *waker) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started, find:
		w.find(c)
	case found:
		w.found(c, m)
	case wake:
		w.wake(c)
	case Again:
		w.requeue(c, m.Name)
	case AwaitAwake:
		w.waiting = append(w.waiting, c.Asker())
		w.replyToWaiters(c)
	case actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (w *waker) find(c actors.Context) {
	if w.p.Find == nil {
		c.Stop(nil)
		return
	}
	post := c.Post()
	w.p.Find(c.Now().Add(findTime), func(names []string, err error) { post(found{names, err}) })
}

func (w *waker) found(c actors.Context, m found) {
	if m.err != nil {
		w.retryLater(m.err)
		c.After(wakePause, find{})
		return
	}
	w.left, w.refused = append(w.left, m.names...), false
	w.wake(c)
}

// wake activates some names. A name that fails moves to the end of the queue, so that it delays no others.
func (w *waker) wake(c actors.Context) {
	for n := 0; len(w.left) > 0; n++ {
		if n == wakeAtOnce {
			c.Post()(wake{})
			return
		}
		name := w.left[0]
		w.left = w.left[1:]
		if err := w.p.Wake(name); err != nil {
			w.left = append(w.left, name)
			w.retryLater(err)
			c.After(wakePause, wake{})
			break
		}
	}
	w.tried = true
	w.replyToWaiters(c)
}

// requeue appends a name to the queue. If the queue was not empty, a wake message is already pending.
func (w *waker) requeue(c actors.Context, name string) {
	if len(w.left) == 0 {
		c.After(wakePause, wake{})
	}
	if !slices.Contains(w.left, name) {
		w.left = append(w.left, name)
	}
}

func (w *waker) retryLater(err error) {
	if !w.refused {
		w.refused = true
		w.p.Refused(len(w.left), err)
	}
}

// replyToWaiters responds to the pending AwaitAwake requests.
func (w *waker) replyToWaiters(c actors.Context) {
	if !w.tried {
		return
	}
	for _, a := range w.waiting {
		c.ReplyTo(a, AwaitAwake{})
	}
	w.waiting = nil
}

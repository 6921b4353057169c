package wake

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
)

// findTime bounds what the log may take.
const findTime = 30 * time.Second

// wakeAtOnce is how many names are woken before the next message is looked at, and wakePause how long a waker waits
// after a refusal.
const (
	wakeAtOnce = 256
	wakePause  = 200 * time.Millisecond
)

// WakerPorts is what a waker works with. Its functions are called in Receive and must not block.
type WakerPorts struct {
	// Find finds the names that need a life according to the log. done runs exactly once, on any goroutine.
	Find func(deadline time.Time, done func(names []string, err error))
	// Wake begins the life of a name in this term. Where it is refused, there are too many at the moment for
	// example, it is tried again until the term is over.
	Wake func(name string) error
	// Refused is told the first refusal of Find, and that of Wake with the number of names that wait.
	Refused func(waiting int, err error)
}

// AwaitAwake is answered with itself when every name that Find has found was woken, or had to be put off.
type AwaitAwake struct{}

// Again has a name woken once more, after a pause: its life has ended too early.
type Again struct{ Name string }

// Waker makes a kind of which each partition has one actor beside its leader, with the leader's term as its epoch. ports is
// asked once a life. Zero ports say that there is nothing to wake: the activation ends.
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
	tried   bool     // each name once, or until the first refusal
	refused bool     // and told so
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
		w.again(c, m.Name)
	case AwaitAwake:
		w.waiting = append(w.waiting, c.Asker())
		w.tell(c)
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
		w.refuse(m.err)
		c.After(wakePause, find{})
		return
	}
	w.left, w.refused = append(w.left, m.names...), false
	w.wake(c)
}

// wake begins the lives of some names. One that is refused goes to the end of the line, so that it holds up no other.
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
			w.refuse(err)
			c.After(wakePause, wake{})
			break
		}
	}
	w.tried = true
	w.tell(c)
}

// again puts a name at the end of the line. Where others stand there, a wake is on its way already.
func (w *waker) again(c actors.Context, name string) {
	if len(w.left) == 0 {
		c.After(wakePause, wake{})
	}
	if !slices.Contains(w.left, name) {
		w.left = append(w.left, name)
	}
}

func (w *waker) refuse(err error) {
	if !w.refused {
		w.refused = true
		w.p.Refused(len(w.left), err)
	}
}

// tell answers those who wait for the names.
func (w *waker) tell(c actors.Context) {
	if !w.tried {
		return
	}
	for _, a := range w.waiting {
		c.ReplyTo(a, AwaitAwake{})
	}
	w.waiting = nil
}

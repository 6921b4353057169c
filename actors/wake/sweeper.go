package wake

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
)

// SweeperPorts is what a sweeper works with. Its functions are called in Receive and must not block.
type SweeperPorts struct {
	Every time.Duration // between two sweeps
	// Aged finds names that have something old. done runs exactly once, on any goroutine.
	Aged func(now time.Time, done func(names []string))
	// Expire tells a name to forget what is old.
	Expire func(name string)
}

// Sweeper makes a kind of which each member has one actor.
func Sweeper(kind string, ports func() SweeperPorts, restart supervise.Policy) actors.Kind {
	return actors.Kind{
		Name:    kind,
		Restart: restart,
		New:     func(actors.Identity) actors.Actor { return &sweeper{p: ports()} },
	}
}

type sweeper struct{ p SweeperPorts }

// sweep begins a sweep, aged ends it.
type (
	sweep struct{}
	aged  struct{ names []string }
)

// Receive implements actors.Actor.
func (s *sweeper) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		c.After(s.p.Every, sweep{})
	case sweep:
		post := c.Post()
		s.p.Aged(c.Now(), func(names []string) { post(aged{names}) })
	case aged:
		for _, name := range m.names {
			s.p.Expire(name)
		}
		c.After(s.p.Every, sweep{})
	case actors.Stopping:
	default:
		c.Unknown(m)
	}
}

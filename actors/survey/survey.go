package survey

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/watermark"
)

// KindName is the name of the kind. The caller of Activate chooses the names of its identities.
const KindName = "survey"

// roundPause is the minimum time between two rounds.
const roundPause = 2 * time.Millisecond

// The messages of the actor.
type (
	// Begin is its first message. Its functions must not block, and call done once, on any goroutine.
	Begin struct {
		Tracker  *watermark.Tracker
		Catalog  watermark.Catalog
		Progress func(g *watermark.Group, done func(error))
		Ends     func(ends []watermark.End, done func(error))
	}
	// Request asks for a round. Done must not block.
	Request struct {
		task.Survey
		Done func(task.Surveyed)
	}
	// Halt stops the actor. Pending requests get no response.
	Halt struct{}
)

type (
	due  struct{}
	read struct{ err error }
)

// waiting is a pending request, with the interval in which its round must begin.
type waiting struct {
	Request
	from, by time.Time
	came     time.Time
}

// Kind returns the actor kind.
func Kind() actors.Kind {
	return actors.Kind{Name: KindName, New: func(actors.Identity) actors.Actor { return &shell{} }}
}

type shell struct {
	Begin
	waiting   []waiting
	next      time.Time // the earliest deadline among waiting
	notBefore time.Time // the earliest start of the next round
	alarm     actors.Alarm

	round  *watermark.Request // nil: no round is in progress
	step   int                // how many of the round's reads have started
	served []waiting          // the requests that the round serves
}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started, actors.Stopping:
		return
	case Begin:
		s.Begin = m
	case Request:
		s.wait(waiting{m, c.Now().Add(m.Wait / 2), c.Now().Add(m.Wait), c.Now()})
	case due:
		s.alarm.Rang()
	case read:
		s.advance(c, m.err)
	case Halt:
		c.Stop(nil)
		return
	default:
		c.Unknown(m)
	}
	s.plan(c)
}

func (s *shell) wait(w waiting) {
	s.waiting = append(s.waiting, w)
	if len(s.waiting) == 1 || w.by.Before(s.next) {
		s.next = w.by
	}
}

// plan starts a round if one is due, and otherwise sets the alarm.
func (s *shell) plan(c actors.Context) {
	if s.round != nil || len(s.waiting) == 0 {
		return
	}
	now := c.Now()
	if at := slices.MaxFunc([]time.Time{s.next, s.notBefore}, time.Time.Compare); now.Before(at) {
		s.alarm.Set(c, at, due{})
		return
	}
	all := s.waiting
	s.waiting = nil
	for _, w := range all {
		if now.Before(w.from) {
			s.wait(w)
		} else {
			s.served = append(s.served, w)
		}
	}
	s.round, s.step = s.Tracker.Plan(s.Catalog), 0
	s.advance(c, nil)
}

// advance starts the round's next read, or completes the round.
func (s *shell) advance(c actors.Context, err error) {
	post := c.Post()
	done := func(err error) { post(read{err}) }
	switch s.step++; {
	case err == nil && s.step <= len(s.round.Groups):
		s.Progress(s.round.Groups[s.step-1], done)
		return
	case err == nil && s.step == len(s.round.Groups)+1:
		s.Ends(s.round.Ends, done)
		return
	}
	var result *watermark.Survey
	if err == nil {
		result = s.Tracker.Observe(c.Now(), s.round)
	}
	now := c.Now()
	for _, w := range s.served {
		if err == nil && result.Changed <= w.Unchanged && now.Sub(w.came) < task.QuietSurvey {
			s.wait(waiting{w.Request, now.Add(w.Wait / 2), now.Add(w.Wait), w.came})
		} else {
			w.Done(task.Surveyed{Seq: w.Seq, Survey: result, Err: err})
		}
	}
	s.round, s.served, s.notBefore = nil, nil, now.Add(roundPause)
}

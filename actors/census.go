package actors

import (
	"maps"
	"slices"
	"time"
)

// Resident is an activation at one moment.
type Resident struct {
	Identity           // its incarnation is 0
	Since    time.Time // when it was activated here
	Mailbox  int       // messages that wait, without the one that is being read
	Restarts int       // crashes that were followed by another life
}

// Census lists the activations that have not ended, in no order. It sends no message and wakes nobody, but looks at every
// activation.
func (s *System) Census() []Resident {
	s.mu.Lock()
	acts := slices.AppendSeq(make([]*activation, 0, len(s.acts)), maps.Keys(s.acts))
	s.mu.Unlock()
	all := make([]Resident, len(acts))
	for i, a := range acts {
		a.mu.Lock()
		all[i] = Resident{Identity: a.id, Since: a.since, Restarts: a.restarts}
		if a.current != nil {
			all[i].Mailbox = max(0, a.current.queue.UserMessageCount()) // the library counts a message after it is there
		}
		a.mu.Unlock()
	}
	return all
}

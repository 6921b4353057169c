package actors

import (
	"maps"
	"slices"
	"time"
)

// Resident is a snapshot of one activation, for the actors listing.
type Resident struct {
	Identity           // its incarnation is 0
	Since    time.Time // when it was activated on this node
	Mailbox  int       // queued messages, without the one being handled
	Restarts int       // crashes that were followed by a restart
}

// Census lists the activations that have not ended, in no order. It sends no message and wakes no actor, but visits every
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
			all[i].Mailbox = max(0, a.current.queue.UserMessageCount()) // protoactor counts a message only after enqueuing it
		}
		a.mu.Unlock()
	}
	return all
}

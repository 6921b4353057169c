package stream

// Isolation of last deliveries. A Kafka client merges the responses of all leaders into one poll, and prefetches the next. A record on
// its last delivery would be given up if another record of that poll crashed the worker. So a member gets a last delivery only while it
// has no other record, in any partition:
//
//  1. Acquire finds that a last delivery is next. It notes the member's claim, and responds with NeedsIsolation.
//  2. The broker sends DescribeShare with Isolate to all other partitions of the group. Each reports whether the member is busy there:
//     it holds a record, or has a claim. Each also fences the member, which then gets no record there except by these steps.
//  3. If the member is busy nowhere, the broker repeats Acquire with Isolated. Otherwise it withdraws the claim, and the member retries.
//
// Example: two leaders each have a last delivery for member m. Each claims before it asks, so at least one sees the other's claim, and
// withdraws. The fences let m finish the records that it holds, and keep new ones out of the poll that has the last delivery.
//
// Nothing of this is saved: after a leader change, clients discard their records.

import (
	"maps"
	"strings"
	"time"
)

const (
	// claimTime ends a claim whose withdrawal was lost.
	claimTime = 5 * time.Second
	// fenceTime is how long a member has to poll its last delivery before other records may join that.
	fenceTime = time.Second
)

// Deferral is why an Acquire has locked no record, although one is available.
type Deferral uint8

// The deferrals.
const (
	NotDeferred    Deferral = iota
	NeedsIsolation          // a last delivery is next, and is claimed if the request had First
	MemberBusy              // a last delivery is next, and the member must first settle its records
	MemberFenced            // another partition has a last delivery for the member
)

// isolation is the state of one member in one partition.
type isolation struct {
	claimedUntil, fencedUntil time.Time
	// leavingUntil follows the end of a session that held records. The worker may have crashed, and other leaders may not have noticed
	// yet: a last delivery from them would reach nobody.
	leavingUntil time.Time
}

// memberOf returns the member id of a holder, which is that id, a space and an address.
func memberOf(holder string) string {
	if i := strings.LastIndexByte(holder, ' '); i >= 0 {
		return holder[:i]
	}
	return holder
}

// changeIsolation changes the state of a holder's member, and forgets all states that have expired.
func (s *slot) changeIsolation(now time.Time, holder string, change func(*isolation)) {
	if s.isolations == nil {
		s.isolations = map[string]isolation{}
	}
	state := s.isolations[memberOf(holder)]
	change(&state)
	s.isolations[memberOf(holder)] = state
	maps.DeleteFunc(s.isolations, func(_ string, i isolation) bool {
		return !i.claimedUntil.After(now) && !i.fencedUntil.After(now) && !i.leavingUntil.After(now)
	})
}

// holds reports whether a holder's member has a record, on any of its connections.
func (s *slot) holds(holder string) bool {
	member := memberOf(holder)
	return s.q.HasHolder(func(other string) bool { return memberOf(other) == member })
}

// isolate is step 2.
func (s *slot) isolate(now time.Time, holder string) (busy bool) {
	s.changeIsolation(now, holder, func(i *isolation) { i.fencedUntil = now.Add(fenceTime) })
	state := s.isolations[memberOf(holder)]
	return state.claimedUntil.After(now) || state.leavingUntil.After(now) || s.holds(holder)
}

// deferral is steps 1 and 3. Every Acquire ends its member's earlier claim.
func (s *slot) deferral(now time.Time, a Acquire, lastIsNext bool) Deferral {
	state := s.isolations[memberOf(a.Holder)]
	claimed := state.claimedUntil.After(now)
	if claimed {
		s.changeIsolation(now, a.Holder, func(i *isolation) { i.claimedUntil = time.Time{} })
	}
	switch {
	case a.Read.To <= a.Read.From: // it only ends a reservation or a claim
		return NotDeferred
	case !lastIsNext && state.fencedUntil.After(now):
		return MemberFenced
	case !lastIsNext, a.Isolated && claimed:
		return NotDeferred
	case !a.First:
		return NeedsIsolation
	case a.Isolated, state.leavingUntil.After(now), s.holds(a.Holder): // the first: its claim has expired
		return MemberBusy
	}
	s.changeIsolation(now, a.Holder, func(i *isolation) { i.claimedUntil = now.Add(claimTime) })
	return NeedsIsolation
}

// noteLeaving is called before a holder's last acknowledgements apply.
func (s *slot) noteLeaving(now time.Time, holder string) {
	if s.holds(holder) {
		s.changeIsolation(now, holder, func(i *isolation) { i.leavingUntil = now.Add(fenceTime) })
	}
}

package probe

import "github.com/millstream-io/millstream/cluster/gateway/budget"

// How many rounds in a row change a status. Rounds are counted, not seconds, so a process that was paused has lost one at most.
const (
	listenerRounds = 3 // a listener fails
	poolRounds     = 7 // a pool fails: six intervals, which is the 30 s after which Kafka's clients give up a request
	recoveryRounds = 2
)

// streak turns the results of rounds into a status that does not flap.
type streak struct {
	failing bool
	against int // rounds in a row whose result differs from failing
}

// step takes the result of a round, and reports whether failing has changed. patience is how many failed rounds set it.
func (s *streak) step(failed bool, patience int) (changed bool) {
	if failed == s.failing {
		s.against = 0
		return false
	}
	if s.failing {
		patience = recoveryRounds
	}
	if s.against++; s.against < patience {
		return false
	}
	s.failing, s.against = failed, 0
	return true
}

// starvation follows one queue of a pool.
type starvation struct {
	served uint64
	rounds int
}

// step returns how many rounds in a row have found a client blocked by others, with no waiter served in between.
func (s *starvation) step(q budget.Progress) (rounds int) {
	if !q.Blocked || q.Served != s.served {
		s.rounds = 0
	}
	if s.served = q.Served; q.Blocked {
		s.rounds++
	}
	return s.rounds
}

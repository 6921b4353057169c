package relay

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// leaderBackoff is the delay before a forwarded request is retried. It grows to about the time that a leader election takes.
var leaderBackoff = backoff.Policy{Min: 20 * time.Millisecond, Max: 200 * time.Millisecond, Jitter: 0.2}

// movable reports whether another member may answer better, or the same one soon.
func movable(err error) bool {
	switch fault.CodeOf(err) {
	case fault.NotLeader, fault.NotCoordinator, fault.LeaderNotAvailable, fault.Unreachable:
		return true
	}
	return false
}

// unready reports whether a coordinator may answer soon.
func unready(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.CoordinatorNotAvailable || code == fault.CoordinatorLoadInProgress
}

// heard is what another member's refusal means here. This member knows the partition, so one that does not has only not
// heard of it yet.
func (r *Relay) heard(from record.MemberID, err error) error {
	switch fault.CodeOf(err) {
	case fault.UnknownTopicOrPartition, fault.UnknownTopicID:
		if from != r.o.Self {
			return fault.New(fault.LeaderNotAvailable, "member %d does not know the partition yet: %w", from, err).
				WithHint("retry in a moment")
		}
	}
	return err
}

// canRetry reports whether the relay is open, and a retry after delay would start before the deadline.
func (r *Relay) canRetry(delay time.Duration, deadline time.Time) bool {
	return !r.closed.Load() && r.o.Now().Add(delay).Before(deadline)
}

// orShort is err, or what is wrong with an answer that does not fit its question.
func orShort(err error) error {
	if err != nil {
		return err
	}
	return fault.New(fault.Unknown, "another member has answered less than it was asked")
}

// share is what one member answers: items by their number.
type share struct {
	member record.MemberID
	places []int
}

// shareOut splits items by member, in the order in which the members come up.
func shareOut(items []int, of func(int) record.MemberID) []share {
	var out []share
	at := map[record.MemberID]int{}
	for _, i := range items {
		m := of(i)
		n, ok := at[m]
		if !ok {
			n, at[m] = len(out), len(out)
			out = append(out, share{member: m})
		}
		out[n].places = append(out[n].places, i)
	}
	return out
}

// errand is an intent whose items are led by several members. An item that is refused because its leader has moved is
// asked again, until the deadline.
type errand[Q, A any] struct {
	r        *Relay
	deadline time.Time
	items    []Q
	place    func(Q) place
	ask      func([]Q) question
	errOf    func(*A) *error
	refused  A    // what an item gets with an error of the way
	twice    bool // it may be asked again where nobody knows whether it was done
	patient  bool // it is asked again also where a coordinator is not ready
	done     func([]A)

	out     []A
	routes  []route
	retries int
}

// answers is the answer to a question with several items.
type answers[A any] struct{ All []A }

func (e *errand[Q, A]) run() {
	e.out, e.routes = make([]A, len(e.items)), make([]route, len(e.items))
	all := make([]int, len(e.items))
	for i := range all {
		all[i] = i
	}
	e.round(all)
}

// round asks for some of the items.
func (e *errand[Q, A]) round(which []int) {
	if len(which) == 0 {
		e.done(e.out)
		return
	}
	for _, i := range which {
		e.routes[i] = e.r.lead(e.place(e.items[i]))
	}
	shares := shareOut(which, func(i int) record.MemberID { return e.routes[i].member })
	var left atomic.Int64
	left.Store(int64(len(shares)))
	for _, s := range shares {
		items := make([]Q, len(s.places))
		for n, i := range s.places {
			items[n] = e.items[i]
		}
		ask(e.r, e.routes[s.places[0]], 0, e.deadline, e.ask(items), func(a answers[A], err error) {
			e.take(s, a.All, err)
			if left.Add(-1) == 0 {
				e.settle(which)
			}
		})
	}
}

// take notes what a member has said.
func (e *errand[Q, A]) take(s share, all []A, err error) {
	for n, i := range s.places {
		if len(all) == len(s.places) {
			e.out[i] = all[n]
		} else {
			e.out[i] = e.refused
			*e.errOf(&e.out[i]) = orShort(err)
		}
		why := e.errOf(&e.out[i])
		*why = e.r.heard(s.member, *why)
	}
}

// settle answers, or goes on with what another member may know.
func (e *errand[Q, A]) settle(which []int) {
	var again []int
	for _, i := range which {
		err := *e.errOf(&e.out[i])
		if movable(err) && (e.twice || fault.CodeOf(err) != fault.Unreachable) || e.patient && unready(err) {
			again = append(again, i)
		}
	}
	delay := leaderBackoff.Delay(e.retries)
	if len(again) == 0 || !e.r.canRetry(delay, e.deadline) {
		e.done(e.out)
		return
	}
	e.retries++
	time.AfterFunc(delay, func() { e.round(again) })
}

// usualTime bounds a question without a deadline.
const usualTime = 30 * time.Second

func (r *Relay) by(deadline time.Time) time.Time {
	if deadline.IsZero() {
		return r.o.Now().Add(usualTime)
	}
	return deadline
}

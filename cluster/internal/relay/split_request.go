package relay

// A request with several items is served in rounds. A round finds the leader of each open item, sends each node its items in one
// request, and puts the results at the items' places. When all nodes have responded, the items that may succeed elsewhere form the next
// round, after a backoff. The caller gets one result for each item: at the deadline, the last error.
//
//	round 1    p0 p2 → node 2: 17, NOT_LEADER    p1 → node 3: 40
//	round 2    p2 → node 3: 8                    the caller gets 17, 40, 8
//
// Which errors are retried:
//   - NotLeader, NotCoordinator and LeaderNotAvailable always.
//   - Unreachable only if the request is idempotent, because it may have been executed.
//   - A coordinator that is not ready: until the deadline with awaitCoordinator, or in the first moveRetries retries with moving. The
//     second bridges a planned change of leader, and still reports an outage soon.
//   - Another node's "unknown topic" counts as LeaderNotAvailable, and its Closing as Unreachable; see remoteError.

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// leaderBackoff is the delay before a forwarded request is retried. It grows to about the time that a leader election takes.
var leaderBackoff = backoff.Policy{Min: 20 * time.Millisecond, Max: 200 * time.Millisecond, Jitter: 0.2}

// moveRetries is how often a request is retried where it does not wait out an outage. They take about two seconds, which is enough for a
// planned change of leader.
const moveRetries = 12

// retriable reports whether a retry may succeed, at another node or later at the same one.
func retriable(err error) bool {
	switch fault.CodeOf(err) {
	case fault.NotLeader, fault.NotCoordinator, fault.LeaderNotAvailable, fault.Unreachable:
		return true
	}
	return false
}

// safeToRetry is retriable without the errors after which a request that is not idempotent could be executed twice.
func safeToRetry(err error, isIdempotent bool) bool {
	return retriable(err) && (isIdempotent || fault.CodeOf(err) != fault.Unreachable)
}

// coordinatorUnready reports whether a coordinator may be able to respond soon.
func coordinatorUnready(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.CoordinatorNotAvailable || code == fault.CoordinatorLoadInProgress
}

// coordinatorMoving is coordinatorUnready without the causes that have nothing to do with a change of leader.
func coordinatorMoving(err error) bool { return coordinatorUnready(err) && !overloaded(err) }

// overloaded reports whether a disk or a limit of this node has caused err.
func overloaded(err error) bool {
	return errors.Is(err, fault.DiskFull) || errors.Is(err, fault.StorageError) || errors.Is(err, fault.ThrottlingQuotaExceeded)
}

// remoteError translates an error from another node. This node knows the partition, so a node that does not know it only has
// stale metadata.
func (r *Relay) remoteError(from record.MemberID, err error) error {
	switch fault.CodeOf(err) {
	case fault.UnknownTopicOrPartition, fault.UnknownTopicID:
		if from != r.o.Self {
			return fault.New(fault.LeaderNotAvailable, "node %d does not know the partition yet: %w", from, err).
				WithHint("retry in a moment")
		}
	case fault.Closing:
		if from != r.o.Self && !r.closed.Load() {
			return fault.New(fault.Unreachable, "node %d is shutting down: %w", from, err)
		}
	}
	return err
}

// canRetry reports whether the relay is open, and a retry after delay would start before the deadline.
func (r *Relay) canRetry(delay time.Duration, deadline time.Time) bool {
	return !r.closed.Load() && r.o.Now().Add(delay).Before(deadline)
}

// orShort returns err, or else the error for a response with fewer items than its request.
func orShort(err error) error {
	if err != nil {
		return err
	}
	return fault.New(fault.Unknown, "another node returned fewer items than were requested")
}

// share is the items of a request that one node serves, by index.
type share struct {
	member  record.MemberID
	indexes []int
}

// shareOut splits items by node, in the order in which the nodes first occur.
func shareOut(items []int, of func(int) record.MemberID) []share {
	var out []share
	at := map[record.MemberID]int{}
	for _, i := range items {
		m := of(i)
		n, ok := at[m]
		if !ok {
			n = len(out)
			at[m] = n
			out = append(out, share{member: m})
		}
		out[n].indexes = append(out[n].indexes, i)
	}
	return out
}

// splitRequest is a request whose items have leaders on several nodes. An item that fails because its leader has moved is retried
// until the deadline.
type splitRequest[Q, A any] struct {
	r                *Relay
	deadline         time.Time
	items            []Q
	target           func(Q) target
	ask              func([]Q) brokerRequest
	errOf            func(*A) *error
	refused          A            // the result of an item after a transport error
	idempotent       bool         // may be retried even if its outcome is unknown
	awaitCoordinator bool         // is also retried while a coordinator is not ready
	moving           func(A) bool // if set, an item for which it holds is retried moveRetries times
	done             func([]A)

	out     []A
	routes  []route
	retries int
}

// responses is the response to a request with several items.
type responses[A any] struct{ All []A }

func (e *splitRequest[Q, A]) run() {
	e.out = make([]A, len(e.items))
	e.routes = make([]route, len(e.items))
	all := make([]int, len(e.items))
	for i := range all {
		all[i] = i
	}
	e.round(all)
}

// round sends one attempt for the given items.
func (e *splitRequest[Q, A]) round(which []int) {
	if len(which) == 0 {
		e.done(e.out)
		return
	}
	for _, i := range which {
		e.routes[i] = e.r.lead(e.target(e.items[i]))
	}
	shares := shareOut(which, func(i int) record.MemberID { return e.routes[i].member })
	var left atomic.Int64
	left.Store(int64(len(shares)))
	for _, s := range shares {
		items := make([]Q, len(s.indexes))
		for n, i := range s.indexes {
			items[n] = e.items[i]
		}
		ask(e.r, e.routes[s.indexes[0]], 0, e.deadline, e.ask(items), func(a responses[A], err error) {
			e.take(s, a.All, err)
			if left.Add(-1) == 0 {
				e.settle(which)
			}
		})
	}
}

// take stores the response of one node.
func (e *splitRequest[Q, A]) take(s share, all []A, err error) {
	for n, i := range s.indexes {
		if len(all) == len(s.indexes) {
			e.out[i] = all[n]
		} else {
			e.out[i] = e.refused
			*e.errOf(&e.out[i]) = orShort(err)
		}
		why := e.errOf(&e.out[i])
		*why = e.r.remoteError(s.member, *why)
	}
}

// settle completes the request, or retries the items that another node may serve.
func (e *splitRequest[Q, A]) settle(which []int) {
	var again []int
	mayAwaitMove := e.moving != nil && e.retries < moveRetries
	for _, i := range which {
		err := *e.errOf(&e.out[i])
		awaitsReadiness := e.awaitCoordinator && coordinatorUnready(err)
		awaitsMove := mayAwaitMove && e.moving(e.out[i])
		if safeToRetry(err, e.idempotent) || awaitsReadiness || awaitsMove {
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

// defaultTimeout bounds a request without a deadline.
const defaultTimeout = 30 * time.Second

// by returns the deadline, or the default one if it is zero.
func (r *Relay) by(deadline time.Time) time.Time {
	if deadline.IsZero() {
		return r.o.Now().Add(defaultTimeout)
	}
	return deadline
}

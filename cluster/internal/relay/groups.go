package relay

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
)

var offsetsTopic = broker.TopicRef{Name: config.OffsetsTopic}

// groupPartition returns the partition of the offsets topic that stores a group; its leader is the coordinator. Before that topic
// exists, it returns the zero value, so that the local broker responds.
func (r *Relay) groupPartition(name string) target {
	t, err := r.Topic(broker.Who{}, offsetsTopic)
	if err != nil {
		return target{}
	}
	return target{offsetsTopic, group.PartitionOf(name, int32(len(t.Partitions)))}
}

// withOffsetsTopic creates the offsets topic if it is missing, and calls next once this node knows it or the deadline has passed.
func (r *Relay) withOffsetsTopic(who broker.Who, name string, deadline time.Time, next func()) {
	if _, err := r.Topic(broker.Who{}, offsetsTopic); err == nil {
		next()
		return
	}
	r.Inner.Coordinator(who, name, deadline, func(c broker.Coordinated) {
		delay := leaderBackoff.Delay(0)
		if fault.CodeOf(c.Err) != fault.CoordinatorNotAvailable || !r.canRetry(delay, deadline) {
			next() // next gets the same error, if there was one
			return
		}
		time.AfterFunc(delay, func() { r.withOffsetsTopic(who, name, deadline, next) })
	})
}

// Coordinator implements broker.Port.
func (r *Relay) Coordinator(who broker.Who, name string, deadline time.Time, done func(broker.Coordinated)) {
	r.withOffsetsTopic(who, name, deadline, func() { r.Inner.Coordinator(who, name, deadline, done) })
}

// nothing is the response to a request that returns only an error.
type nothing struct{}

// joinTimeout is longer than any group makes its members wait.
const joinTimeout = time.Hour

// joinGroup is the forwarded form of Broker.JoinGroup.
type joinGroup struct {
	Call  call
	Who   broker.Who
	Group string
	Join  group.Join
}

// joined is the response to joinGroup. It may carry a member id along with an error.
type joined struct {
	Joined group.Joined
	Err    error
}

func (q joinGroup) name() call { return q.Call }

func (q joinGroup) serve(p broker.Inner, respond func(any)) func() {
	return p.JoinGroup(broker.JoinGroup{Who: q.Who, Group: q.Group, Join: q.Join}, func(j group.Joined, err error) {
		respond(joined{j, err})
	})
}

// JoinGroup implements broker.Port.
func (r *Relay) JoinGroup(j broker.JoinGroup, done func(group.Joined, error)) (cancel func()) {
	q := joinGroup{r.newCall(), j.Who, j.Group, j.Join}
	return waitFor(r, j.Who, j.Group, q.Call, q, func(a joined, err error) {
		if err != nil {
			a = joined{group.Joined{Member: j.Join.Who.ID, Generation: -1}, err}
		}
		done(a.Joined, a.Err)
	})
}

// syncGroup is the forwarded form of Broker.SyncGroup.
type syncGroup struct {
	Call  call
	Who   broker.Who
	Group string
	Sync  group.Sync
}

func (q syncGroup) name() call { return q.Call }

func (q syncGroup) serve(p broker.Inner, respond func(any)) func() {
	return p.SyncGroup(broker.SyncGroup{Who: q.Who, Group: q.Group, Sync: q.Sync}, func(s group.Synced, err error) {
		if err != nil {
			respond(err)
			return
		}
		respond(s)
	})
}

// SyncGroup implements broker.Port.
func (r *Relay) SyncGroup(s broker.SyncGroup, done func(group.Synced, error)) (cancel func()) {
	q := syncGroup{r.newCall(), s.Who, s.Group, s.Sync}
	return waitFor(r, s.Who, s.Group, q.Call, q, done)
}

// waitFor sends a group coordinator a request that may take long.
func waitFor[A any](r *Relay, who broker.Who, name string, c call, q brokerRequest, done func(A, error)) func() {
	var gone atomic.Bool
	var cancel atomic.Pointer[func()]
	deadline := r.o.Now().Add(joinTimeout)
	r.withOffsetsTopic(who, name, r.o.Now().Add(defaultTimeout), func() {
		to := r.lead(r.groupPartition(name))
		to.at = target{} // the caller has chosen how long the request waits
		stop := askCancelable(r, to, deadline, c, q, func(a A, err error) {
			done(a, broker.Coordination(err))
		})
		cancel.Store(&stop)
		if gone.Load() {
			stop()
		}
	})
	return func() {
		gone.Store(true)
		if stop := cancel.Load(); stop != nil {
			(*stop)()
		}
	}
}

// askGroupCoordinator sends a group coordinator a request, without retries.
func askGroupCoordinator[A any](r *Relay, who broker.Who, name string, deadline time.Time, q brokerRequest, done func(A, error)) {
	r.withOffsetsTopic(who, name, deadline, func() {
		to := r.lead(r.groupPartition(name))
		ask(r, to, 0, deadline, q, func(a A, err error) {
			done(a, broker.Coordination(err))
		})
	})
}

// heartbeat is the forwarded form of Broker.Heartbeat.
type heartbeat struct {
	who      broker.Who
	group    string
	deadline time.Time
	beat     group.Heartbeat
}

func (q heartbeat) serve(p broker.Inner, respond func(any)) func() {
	h := broker.Heartbeat{Who: q.who, Group: q.group, Deadline: q.deadline, Heartbeat: q.beat}
	p.Heartbeat(h, func(err error) { respond(orNil(err)) })
	return nil
}

// orNil converts an error to a response, which is nil if there is no error.
func orNil(err error) any {
	if err == nil {
		return nil
	}
	return err
}

// Heartbeat implements broker.Port.
func (r *Relay) Heartbeat(h broker.Heartbeat, done func(error)) {
	q := heartbeat{h.Who, h.Group, h.Deadline, h.Heartbeat}
	askGroupCoordinator(r, h.Who, h.Group, h.Deadline, q, func(_ nothing, err error) { done(err) })
}

// leaveGroup is the forwarded form of Broker.LeaveGroup.
type leaveGroup struct {
	Who      broker.Who
	Group    string
	Deadline time.Time
	Leave    group.Leave
}

func (q leaveGroup) serve(p broker.Inner, respond func(any)) func() {
	l := broker.LeaveGroup{Who: q.Who, Group: q.Group, Deadline: q.Deadline, Leave: q.Leave}
	p.LeaveGroup(l, func(errs []error, err error) { respond(oneOrAll(errs, err)) })
	return nil
}

// oneOrAll builds the response of a call that fails either for single items or as a whole.
func oneOrAll(errs []error, err error) any {
	if err != nil {
		return err
	}
	return responses[itemError]{itemErrors(errs)}
}

// itemError is the error of one item in a list.
type itemError struct {
	Err error
	// Overloaded is overloaded(Err), because an error loses its cause between nodes. A node of 0.3.0 neither sets nor reads it.
	Overloaded bool `json:",omitempty"`
}

// coordinatorMoving reports whether a change of leader may be why the coordinator is not ready.
func (e itemError) coordinatorMoving() bool { return !e.Overloaded && coordinatorMoving(e.Err) }

func itemErrors(errs []error) []itemError {
	out := make([]itemError, len(errs))
	for i, err := range errs {
		out[i] = itemError{err, overloaded(err)}
	}
	return out
}

func errorsOf(all []itemError) []error {
	out := make([]error, len(all))
	for i, r := range all {
		out[i] = r.Err
	}
	return out
}

// LeaveGroup implements broker.Port.
func (r *Relay) LeaveGroup(l broker.LeaveGroup, done func([]error, error)) {
	q := leaveGroup{l.Who, l.Group, l.Deadline, l.Leave}
	askGroupCoordinator(r, l.Who, l.Group, l.Deadline, q, func(a responses[itemError], err error) { done(errorsOf(a.All), err) })
}

// commitGroup is the forwarded form of Broker.CommitGroup.
type commitGroup struct{ Commit broker.CommitGroup }

func (q commitGroup) serve(p broker.Inner, respond func(any)) func() {
	p.CommitGroup(q.Commit, func(errs []error) { respond(responses[itemError]{itemErrors(errs)}) })
	return nil
}

// CommitGroup implements broker.Port. It follows a coordinator that moves: the next one has the same members and generation.
func (r *Relay) CommitGroup(c broker.CommitGroup, done func([]error)) {
	refuse := func(err error) { done(slices.Repeat([]error{err}, len(c.Offsets))) }
	r.commitInOrder(c.Group, c.Offsets, c.Deadline, refuse, func(leave func()) {
		r.commitGroup(c, 0, func(errs []error) {
			leave()
			done(errs)
		})
	})
}

func coordinatorMoved(e itemError) bool { return retriable(e.Err) || e.coordinatorMoving() }

func (r *Relay) commitGroup(c broker.CommitGroup, attempt int, done func([]error)) {
	askGroupCoordinator(r, c.Who, c.Group, c.Deadline, commitGroup{c}, func(a responses[itemError], err error) {
		if len(a.All) != len(c.Offsets) {
			a.All = slices.Repeat([]itemError{{Err: orShort(err)}}, len(c.Offsets))
		}
		delay := leaderBackoff.Delay(attempt)
		if slices.ContainsFunc(a.All, coordinatorMoved) && attempt < moveRetries && r.canRetry(delay, c.Deadline) {
			time.AfterFunc(delay, func() { r.commitGroup(c, attempt+1, done) })
			return
		}
		done(errorsOf(a.All))
	})
}

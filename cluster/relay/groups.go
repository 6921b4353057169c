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

// keeper is where a group's rows are: the leader there has its coordinator. Before the first group of all it is this
// member, which knows what to say then.
func (r *Relay) keeper(name string) place {
	t, err := r.Topic(broker.Who{}, offsetsTopic)
	if err != nil {
		return place{}
	}
	return place{offsetsTopic, group.PartitionOf(name, int32(len(t.Partitions)))}
}

// withKeeper has the internal topic made where there is none, and goes on when this member knows of it or time is up.
func (r *Relay) withKeeper(who broker.Who, name string, deadline time.Time, next func()) {
	if _, err := r.Topic(broker.Who{}, offsetsTopic); err == nil {
		next()
		return
	}
	r.Inner.Coordinator(who, name, deadline, func(c broker.Coordinated) {
		delay := leaderBackoff.Delay(0)
		if fault.CodeOf(c.Err) != fault.CoordinatorNotAvailable || !r.canRetry(delay, deadline) {
			next() // a refusal comes again
			return
		}
		time.AfterFunc(delay, func() { r.withKeeper(who, name, deadline, next) })
	})
}

// Coordinator implements broker.Port.
func (r *Relay) Coordinator(who broker.Who, name string, deadline time.Time, done func(broker.Coordinated)) {
	r.withKeeper(who, name, deadline, func() { r.Inner.Coordinator(who, name, deadline, done) })
}

// nothing is the answer where only an error can be said.
type nothing struct{}

// joinTime is longer than a group lets its members wait.
const joinTime = time.Hour

// joinGroup is JoinGroup of a broker.
type joinGroup struct {
	Call  call
	Who   broker.Who
	Group string
	Join  group.Join
}

// joined answers joinGroup. A refusal may name the member too.
type joined struct {
	Joined group.Joined
	Err    error
}

func (q joinGroup) name() call { return q.Call }

func (q joinGroup) put(p broker.Inner, answer func(any)) func() {
	return p.JoinGroup(broker.JoinGroup{Who: q.Who, Group: q.Group, Join: q.Join}, func(j group.Joined, err error) {
		answer(joined{j, err})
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

// syncGroup is SyncGroup of a broker.
type syncGroup struct {
	Call  call
	Who   broker.Who
	Group string
	Sync  group.Sync
}

func (q syncGroup) name() call { return q.Call }

func (q syncGroup) put(p broker.Inner, answer func(any)) func() {
	return p.SyncGroup(broker.SyncGroup{Who: q.Who, Group: q.Group, Sync: q.Sync}, func(s group.Synced, err error) {
		if err != nil {
			answer(err)
			return
		}
		answer(s)
	})
}

// SyncGroup implements broker.Port.
func (r *Relay) SyncGroup(s broker.SyncGroup, done func(group.Synced, error)) (cancel func()) {
	q := syncGroup{r.newCall(), s.Who, s.Group, s.Sync}
	return waitFor(r, s.Who, s.Group, q.Call, q, done)
}

// waitFor asks a coordinator for what may take long.
func waitFor[A any](r *Relay, who broker.Who, name string, c call, q question, done func(A, error)) func() {
	var gone atomic.Bool
	var cancel atomic.Pointer[func()]
	deadline := r.o.Now().Add(joinTime)
	r.withKeeper(who, name, r.o.Now().Add(usualTime), func() {
		to := r.lead(r.keeper(name))
		stop := askAbout(r, to, deadline, c, q, func(a A, err error) {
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

// askKeeper asks a coordinator once.
func askKeeper[A any](r *Relay, who broker.Who, name string, deadline time.Time, q question, done func(A, error)) {
	r.withKeeper(who, name, deadline, func() {
		to := r.lead(r.keeper(name))
		ask(r, to, 0, deadline, q, func(a A, err error) {
			done(a, broker.Coordination(err))
		})
	})
}

// heartbeat is Heartbeat of a broker.
type heartbeat struct {
	who      broker.Who
	group    string
	deadline time.Time
	beat     group.Heartbeat
}

func (q heartbeat) put(p broker.Inner, answer func(any)) func() {
	h := broker.Heartbeat{Who: q.who, Group: q.group, Deadline: q.deadline, Heartbeat: q.beat}
	p.Heartbeat(h, func(err error) { answer(orNil(err)) })
	return nil
}

// orNil keeps an error that is nil from being something.
func orNil(err error) any {
	if err == nil {
		return nil
	}
	return err
}

// Heartbeat implements broker.Port.
func (r *Relay) Heartbeat(h broker.Heartbeat, done func(error)) {
	q := heartbeat{h.Who, h.Group, h.Deadline, h.Heartbeat}
	askKeeper(r, h.Who, h.Group, h.Deadline, q, func(_ nothing, err error) { done(err) })
}

// leaveGroup is LeaveGroup of a broker.
type leaveGroup struct {
	Who      broker.Who
	Group    string
	Deadline time.Time
	Leave    group.Leave
}

func (q leaveGroup) put(p broker.Inner, answer func(any)) func() {
	l := broker.LeaveGroup{Who: q.Who, Group: q.Group, Deadline: q.Deadline, Leave: q.Leave}
	p.LeaveGroup(l, func(errs []error, err error) { answer(oneOrAll(errs, err)) })
	return nil
}

// oneOrAll is the answer of those who refuse either items or all.
func oneOrAll(errs []error, err error) any {
	if err != nil {
		return err
	}
	return answers[refusal]{refusals(errs)}
}

// refusal is an error in a list.
type refusal struct{ Err error }

func refusals(errs []error) []refusal {
	out := make([]refusal, len(errs))
	for i, err := range errs {
		out[i].Err = err
	}
	return out
}

func errorsOf(all []refusal) []error {
	out := make([]error, len(all))
	for i, r := range all {
		out[i] = r.Err
	}
	return out
}

// LeaveGroup implements broker.Port.
func (r *Relay) LeaveGroup(l broker.LeaveGroup, done func([]error, error)) {
	q := leaveGroup{l.Who, l.Group, l.Deadline, l.Leave}
	askKeeper(r, l.Who, l.Group, l.Deadline, q, func(a answers[refusal], err error) { done(errorsOf(a.All), err) })
}

// commitGroup is CommitGroup of a broker.
type commitGroup struct{ Commit broker.CommitGroup }

func (q commitGroup) put(p broker.Inner, answer func(any)) func() {
	p.CommitGroup(q.Commit, func(errs []error) { answer(answers[refusal]{refusals(errs)}) })
	return nil
}

// CommitGroup implements broker.Port.
func (r *Relay) CommitGroup(c broker.CommitGroup, done func([]error)) {
	askKeeper(r, c.Who, c.Group, c.Deadline, commitGroup{c}, func(a answers[refusal], err error) {
		errs := errorsOf(a.All)
		if len(errs) != len(c.Offsets) {
			errs = slices.Repeat([]error{orShort(err)}, len(c.Offsets))
		}
		done(errs)
	})
}

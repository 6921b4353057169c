package relay

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// job is a request that may block on the disk or on other parts of the node, so a handler runs it on the pool.
type job interface {
	// run calls p, and blocks. It returns a message, nil, or an error.
	run(ctx context.Context, p broker.Inner) any
	until() time.Time
}

// outcome is the result of a job on one node.
type outcome[A any] struct {
	a   A
	err error
}

// doHere runs a job on this node.
func doHere[A any](ctx context.Context, r *Relay, j job) (o outcome[A]) {
	got := j.run(ctx, r.Inner)
	o.a, _ = got.(A)
	o.err, _ = got.(error)
	return o
}

// send runs a job on another node. It stops waiting once counts returns false for that node, which may be frozen.
func send[A any](r *Relay, to record.MemberID, j job, counts func(record.MemberID) bool, done func(outcome[A])) {
	ask(r, route{member: to}, 0, j.until(), j, unless(func(a A, err error) { done(outcome[A]{a, err}) }, func() error {
		if counts(to) {
			return nil
		}
		return fault.New(fault.Unreachable, "node %d has not responded, and its lease has expired", to)
	}))
}

// start sends a job to a node. The returned function waits for the outcome, or runs the job if the node is this one.
func start[A any](r *Relay, to record.MemberID, j job, counts func(record.MemberID) bool) func(context.Context) outcome[A] {
	if to == r.o.Self {
		return func(ctx context.Context) outcome[A] { return doHere[A](ctx, r, j) }
	}
	result := make(chan outcome[A], 1)
	send(r, to, j, counts, func(o outcome[A]) { result <- o })
	return func(ctx context.Context) outcome[A] {
		select {
		case o := <-result:
			return o
		case <-ctx.Done():
			return outcome[A]{err: ctx.Err()}
		}
	}
}

// atAll runs a job on several nodes concurrently.
func atAll[A any](
	ctx context.Context, r *Relay, to []record.MemberID, j job, counts func(record.MemberID) bool,
) map[record.MemberID]outcome[A] {
	waits := make([]func(context.Context) outcome[A], len(to))
	for i, m := range to {
		waits[i] = start[A](r, m, j, counts)
	}
	all := map[record.MemberID]outcome[A]{}
	for i, m := range to {
		all[m] = waits[i](ctx)
	}
	return all
}

// hosts returns the nodes that run an application, ascending. For an application that runs nowhere it returns this node.
func (r *Relay) hosts(a *placement.App) []record.MemberID {
	if len(a.Hosts) == 0 {
		return []record.MemberID{r.o.Self}
	}
	return slices.Sorted(maps.Keys(a.Hosts))
}

// hosting returns a function that reports whether a node still runs an application.
func (r *Relay) hosting(name string) func(record.MemberID) bool {
	return func(m record.MemberID) bool {
		_, ok := r.Table().App(name).Hosts[m]
		return ok
	}
}

// isAlive reports whether a node is in the cluster and not marked away.
func (r *Relay) isAlive(m record.MemberID) bool {
	is := r.Table().Members[m]
	return is != nil && !is.Away
}

// hostGone reports whether an error means that a node no longer hosts the application, or is about to stop.
func hostGone(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.UnknownApp || code == fault.Unreachable || code == fault.Closing
}

// hostOf returns the node that runs a task. For an unknown task it returns any host, which reports the error.
func (r *Relay) hostOf(a *placement.App, task string) record.MemberID {
	if _, here := a.Hosts[r.o.Self]; here && task == "" { // a global table, which every host has
		return r.o.Self
	}
	to := a.Tasks[task].Member
	if _, ok := a.Hosts[to]; !ok {
		return r.hosts(a)[0]
	}
	return to
}

// atTask runs a job on the node that has a task.
func atTask[A any](ctx context.Context, r *Relay, a *placement.App, task string, j job) (A, error) {
	to := r.hostOf(a, task)
	o := start[A](r, to, j, r.hosting(a.Name))(ctx)
	return o.a, orMoving(o.err, a, task, to)
}

// orMoving translates the error of a host for a caller that requested one of its tasks.
func orMoving(err error, a *placement.App, task string, from record.MemberID) error {
	if err == nil || len(a.Hosts) == 0 || !hostGone(err) {
		return err
	}
	return fault.New(fault.TaskNotRunning, "task %s/%s is moving away from node %d: %v", a.Name, task, from, err).
		WithHint("ask again in a moment")
}

func (r *Relay) deadlineOf(ctx context.Context) time.Time {
	d, _ := ctx.Deadline()
	return r.by(d)
}

func orError[A any](a A, err error) any {
	if err != nil {
		return err
	}
	return a
}

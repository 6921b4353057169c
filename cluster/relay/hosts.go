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

// job is a question whose answer may take the disk, or other parts of the member: a desk leaves it to the pool.
type job interface {
	// run asks p, and blocks. It returns a message, nil, or an error.
	run(ctx context.Context, p broker.Inner) any
	until() time.Time
}

// outcome is what a member has made of a job.
type outcome[A any] struct {
	a   A
	err error
}

// doHere does a job at this member.
func doHere[A any](ctx context.Context, r *Relay, j job) (o outcome[A]) {
	got := j.run(ctx, r.Inner)
	o.a, _ = got.(A)
	o.err, _ = got.(error)
	return o
}

// send has another member do a job. Nobody waits for it once counts says that it has lost its place: it may be frozen.
func send[A any](r *Relay, to record.MemberID, j job, counts func(record.MemberID) bool, done func(outcome[A])) {
	ask(r, route{member: to}, 0, j.until(), j, unless(func(a A, err error) { done(outcome[A]{a, err}) }, func() error {
		if counts(to) {
			return nil
		}
		return fault.New(fault.Unreachable, "member %d has not answered, and its lease is over", to)
	}))
}

// start sends a job to a member. The function that it returns waits for the outcome, or does the job if the member is this one.
func start[A any](r *Relay, to record.MemberID, j job, counts func(record.MemberID) bool) func(context.Context) outcome[A] {
	if to == r.o.Self {
		return func(ctx context.Context) outcome[A] { return doHere[A](ctx, r, j) }
	}
	answer := make(chan outcome[A], 1)
	send(r, to, j, counts, func(o outcome[A]) { answer <- o })
	return func(ctx context.Context) outcome[A] {
		select {
		case o := <-answer:
			return o
		case <-ctx.Done():
			return outcome[A]{err: ctx.Err()}
		}
	}
}

// atAll puts a job to several members at the same time.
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

// hosts are the members that run an application, ascending. One that runs nowhere is for this member to speak of.
func (r *Relay) hosts(a *placement.App) []record.MemberID {
	if len(a.Hosts) == 0 {
		return []record.MemberID{r.o.Self}
	}
	return slices.Sorted(maps.Keys(a.Hosts))
}

// hosting tells whether a member still runs an application.
func (r *Relay) hosting(name string) func(record.MemberID) bool {
	return func(m record.MemberID) bool {
		_, ok := r.Table().App(name).Hosts[m]
		return ok
	}
}

// there reports whether a member was heard of lately.
func (r *Relay) there(m record.MemberID) bool {
	is := r.Table().Members[m]
	return is != nil && !is.Away
}

// left reports whether an error of a host says that it is none any more, or is about to be none.
func left(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.UnknownApp || code == fault.Unreachable || code == fault.Closing
}

// hostOf is the member that has a task. Where there is no such task, any host says what is wrong.
func (r *Relay) hostOf(a *placement.App, task string) record.MemberID {
	if _, here := a.Hosts[r.o.Self]; here && task == "" { // of a global table, which every host has
		return r.o.Self
	}
	to := a.Tasks[task].Member
	if _, ok := a.Hosts[to]; !ok {
		return r.hosts(a)[0]
	}
	return to
}

// atTask puts a job to the member that has a task.
func atTask[A any](ctx context.Context, r *Relay, a *placement.App, task string, j job) (A, error) {
	to := r.hostOf(a, task)
	o := start[A](r, to, j, r.hosting(a.Name))(ctx)
	return o.a, orMoving(o.err, a, task, to)
}

// orMoving is what an error of a host means to who has asked for one of its tasks.
func orMoving(err error, a *placement.App, task string, from record.MemberID) error {
	if err == nil || len(a.Hosts) == 0 || !left(err) {
		return err
	}
	return fault.New(fault.TaskNotRunning, "task %s/%s is moving away from member %d: %v", a.Name, task, from, err).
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

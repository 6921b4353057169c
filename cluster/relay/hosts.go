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

// start sends a job to a member. The function that it returns waits for the outcome, or does the job if the member is this one.
// Nobody waits for a member once counts says that it has lost its place: it may be frozen.
func start[A any](r *Relay, to record.MemberID, j job, counts func(record.MemberID) bool) func(context.Context) outcome[A] {
	if to == r.o.Self {
		return func(ctx context.Context) (o outcome[A]) {
			got := j.run(ctx, r.Inner)
			o.a, _ = got.(A)
			o.err, _ = got.(error)
			return o
		}
	}
	answer := make(chan outcome[A], 1)
	ask(r, route{member: to}, 0, j.until(), j, func(a A, err error) { answer <- outcome[A]{a, err} })
	return func(ctx context.Context) outcome[A] {
		look := time.NewTicker(lookMoved)
		defer look.Stop()
		for {
			select {
			case o := <-answer:
				return o
			case <-ctx.Done():
				return outcome[A]{err: ctx.Err()}
			case <-look.C:
				if !counts(to) {
					return outcome[A]{err: fault.New(fault.Unreachable, "member %d has not answered, and its lease is over", to)}
				}
			}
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

// atTask puts a job to the member that has a task. Where there is no such task, any host says what is wrong.
func atTask[A any](ctx context.Context, r *Relay, a *placement.App, task string, j job) (A, error) {
	to := a.Tasks[task].Member
	if _, ok := a.Hosts[to]; !ok {
		to = r.hosts(a)[0]
	}
	o := start[A](r, to, j, r.hosting(a.Name))(ctx)
	if len(a.Hosts) > 0 && left(o.err) {
		o.err = fault.New(fault.TaskNotRunning, "task %s/%s is moving away from member %d: %v", a.Name, task, to, o.err).
			WithHint("ask again in a moment")
	}
	return o.a, o.err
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

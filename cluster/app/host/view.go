package host

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/diagnosis"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// view is an application as other goroutines see it. Only the application's core stores to its pointers, and it never changes a
// stored value.
type view struct {
	graph  *plan.Graph
	who    caller.Who
	ctx    context.Context // ends when its user code should give up
	revoke context.CancelFunc
	jobs   chan job // for Run's goroutine: room for one job and the final finish

	meter  *meter // the Steps of its tasks count there
	traces *trace.Book

	globals      task.GlobalCopies            // immutable
	globalActors atomic.Pointer[[]actors.Ref] // nil until they have started

	run      atomic.Pointer[task.Run] // of a bounded topology, before its first task begins
	complete bool                     // that run is complete; only for Run's goroutine

	doubted atomic.Pointer[map[Partition]int64] // of a job; see task.OffsetGuard

	surveys actors.Ref // set before any task begins

	self   record.MemberID
	shared bool // other hosts may run it too
	job    bool // see Config.Job

	table    atomic.Pointer[placement.App]
	lease    atomic.Pointer[time.Time] // the lease's expiry, if shared
	caughtUp atomic.Pointer[[]string]  // the standbys that have caught up
	paused   atomic.Bool
	blocked  atomic.Pointer[string] // why it has paused by itself; nil: it has not
	tasks    atomic.Pointer[map[string]*atomic.Pointer[shown]]
}

// shown is a snapshot of a task's status.
type shown struct {
	state    app.TaskState
	epoch    uint64 // of the newest attempt
	alive    bool
	paused   bool // it takes no records
	restarts int
	restored map[string]task.Restored
	last     error    // the last error that ended an attempt
	attempt  *attempt // the running attempt, or nil
	errors   *diagnosis.ErrorLog

	passed    map[passedBy]int64 // records dropped by earlier attempts
	joins     joinCounts         // of earlier attempts
	drops     task.Drops         // of the last earlier attempt
	clock     plan.Clock         // of the last earlier attempt
	partition record.Partition   // of its inputs, once clock is known
}

func newView(who caller.Who, g *plan.Graph) *view {
	v := &view{graph: g, who: who, jobs: make(chan job, 2), globals: task.NewGlobalCopies(g)}
	v.meter, v.traces = newMeter(g), new(trace.Book)
	v.ctx, v.revoke = context.WithCancel(context.Background())
	v.tasks.Store(&map[string]*atomic.Pointer[shown]{})
	v.table.Store(&placement.App{})
	v.lease.Store(&time.Time{})
	v.caughtUp.Store(new([]string))
	return v
}

// id returns the full id of a task.
func (v *view) id(name string) task.ID {
	id, err := task.ParseID(v.graph.App + "/" + name)
	must(err == nil, "task %s of %s has no id", name, v.graph.App)
	return id
}

// elsewhere returns the other node that runs a task, or 0.
func (v *view) elsewhere(name string) record.MemberID {
	if on := v.table.Load().Tasks[name].Member; on != v.self {
		return on
	}
	return 0
}

// each iterates over the tasks on this host, by name.
func (v *view) each(yield func(string, *shown) bool) {
	tasks := *v.tasks.Load()
	for _, name := range slices.Sorted(maps.Keys(tasks)) {
		if !yield(name, tasks[name].Load()) {
			return
		}
	}
}

// task returns a task's snapshot, or nil if the task is not on this host.
func (v *view) task(name string) *shown {
	if t := (*v.tasks.Load())[name]; t != nil {
		return t.Load()
	}
	return nil
}

// show publishes a snapshot of the task.
func (t *hostedTask) show() {
	s := t.shown
	t.seen.Store(&s)
}

// showTasks publishes the set of tasks on this host.
func (a *application) showTasks() {
	tasks := make(map[string]*atomic.Pointer[shown], len(a.tasks))
	for name, t := range a.tasks {
		tasks[name] = t.seen
	}
	a.view.tasks.Store(&tasks)
}

// releaseAttempt cancels the task's attempt, if any, which gives up its pending sends. The attempt's counts are kept.
func (a *application) releaseAttempt(t *hostedTask) {
	if t.attempt == nil {
		return
	}
	t.attempt.end()
	t.drops = t.dropped()
	if reported := t.attempt.reported.Load(); reported != nil {
		t.passed, t.joins = sum(t.passed, reported.passed), t.joins.plus(reported.joins)
		t.clock, t.partition = reported.clock, reported.partition
	}
	t.attempt = nil
}

// sum returns the sums of two counts, and leaves both as they are.
func sum(a, b map[passedBy]int64) map[passedBy]int64 {
	switch {
	case len(b) == 0:
		return a
	case len(a) == 0:
		return b
	}
	both := maps.Clone(a)
	for by, n := range b {
		both[by] += n
	}
	return both
}

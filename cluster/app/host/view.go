package host

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// view is an application as others see it. Only the application's core changes what is behind its pointers, and never
// what it has put there.
type view struct {
	graph  *plan.Graph
	who    caller.Who
	ctx    context.Context // ends when its user code should give up
	revoke context.CancelFunc
	jobs   chan job // for the goroutine of Run, which has one at a time, and then the last one

	meter  *meter // the Steps of its tasks count there
	traces *trace.Book

	globals      task.GlobalCopies            // immutable
	globalActors atomic.Pointer[[]actors.Ref] // of those; nil until they have begun

	run      atomic.Pointer[task.Run] // of a bounded topology, before its first task begins
	complete bool                     // that run has come to its end; for the goroutine of Run

	surveys actors.Ref // set before any task begins

	self   record.MemberID
	shared bool // others may host it too
	job    bool // see Config.Job

	table    atomic.Pointer[placement.App]
	lease    atomic.Pointer[time.Time] // until then its tasks here are nobody else's, where it is shared
	caughtUp atomic.Pointer[[]string]  // the standbys that have
	paused   atomic.Bool
	degraded atomic.Pointer[app.Degraded] // the Steps of its tasks add to it
	tasks    atomic.Pointer[map[string]*atomic.Pointer[shown]]
}

// shown is what is known of a task.
type shown struct {
	state    app.TaskState
	epoch    uint64 // of the newest life
	alive    bool
	paused   bool // it takes no records
	restarts int
	restored map[string]task.Restored
	last     error // that ended a life
	life     *life // nil: it has none

	passed    map[passedBy]int64 // records, of the lives before
	joins     joinCounts         // likewise
	clock     plan.Clock         // of the last of them
	partition record.Partition   // of its inputs, once clock is known
}

func newView(who caller.Who, g *plan.Graph) *view {
	v := &view{graph: g, who: who, jobs: make(chan job, 2), globals: task.NewGlobalCopies(g)}
	v.meter, v.traces = newMeter(g), new(trace.Book)
	v.ctx, v.revoke = context.WithCancel(context.Background())
	v.tasks.Store(&map[string]*atomic.Pointer[shown]{})
	v.table.Store(&placement.App{})
	v.lease.Store(&time.Time{})
	v.degraded.Store(&app.Degraded{})
	v.caughtUp.Store(new([]string))
	return v
}

// id is the whole name of a task.
func (v *view) id(name string) task.ID {
	id, err := task.ParseID(v.graph.App + "/" + name)
	must(err == nil, "task %s of %s has no id", name, v.graph.App)
	return id
}

// elsewhere is the other member that a task lives on; 0: there is none.
func (v *view) elsewhere(name string) record.MemberID {
	if on := v.table.Load().Tasks[name].Member; on != v.self {
		return on
	}
	return 0
}

// each goes over the tasks here, by name.
func (v *view) each(yield func(string, *shown) bool) {
	tasks := *v.tasks.Load()
	for _, name := range slices.Sorted(maps.Keys(tasks)) {
		if !yield(name, tasks[name].Load()) {
			return
		}
	}
}

// task tells of a task; nil: it is not here.
func (v *view) task(name string) *shown {
	if t := (*v.tasks.Load())[name]; t != nil {
		return t.Load()
	}
	return nil
}

// show lets others see a task as it is now.
func (t *hostedTask) show() {
	s := t.shown
	t.seen.Store(&s)
}

// showTasks lets others see which tasks are here.
func (a *application) showTasks() {
	tasks := make(map[string]*atomic.Pointer[shown], len(a.tasks))
	for name, t := range a.tasks {
		tasks[name] = t.seen
	}
	a.view.tasks.Store(&tasks)
}

// releaseAttempt ends the life that a task has, if any: what that still sends is given up. What it has told stays.
func (a *application) releaseAttempt(t *hostedTask) {
	if t.life == nil {
		return
	}
	t.life.end()
	if reported := t.life.reported.Load(); reported != nil {
		t.passed, t.joins = sum(t.passed, reported.passed), t.joins.plus(reported.joins)
		t.clock, t.partition = reported.clock, reported.partition
	}
	t.life = nil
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

package host

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/supervise"
	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/task"
)

// hostedTask is a task through all its lives here.
type hostedTask struct {
	shown
	seen    *atomic.Pointer[shown] // by others
	crashes supervise.History
	again   time.Time // not offered again before
	stopped error     // it has crashed too often, and is not offered any more

	reads int       // how many partitions, when its life began
	limit time.Time // by when a life has to end that was told to finish
	cut   bool      // its life is being ended as it is
}

// placed tells how a task is placed, and whether that is here.
func (a *application) placed(name string) (placement.Task, bool) {
	at, ok := a.table.Tasks[name]
	return at, ok && at.Member == a.view.self && a.lease.Registered()
}

// followTable ends and begins lives until they are as the table says.
func (a *application) followTable() {
	for _, name := range slices.Sorted(maps.Keys(a.tasks)) {
		a.windDown(name, a.tasks[name])
	}
	for _, name := range slices.Sorted(maps.Keys(a.table.Tasks)) {
		at, here := a.placed(name)
		used := at.Epoch <= a.usedUp || a.tasks[name] != nil && at.Epoch <= a.tasks[name].epoch
		if here && !used && !at.Release && a.phase == following && a.inputs[name] > 0 && !a.standbys[name].alive {
			a.begin(name, at)
		}
	}
	if n := len(a.out.start); n > 0 {
		a.showTasks()
		a.log.Info("tasks placed", "app", a.view.graph.App, "tasks", n)
	}
}

// windDown takes a task that is to go one step further.
func (a *application) windDown(name string, t *hostedTask) {
	at, here := a.placed(name)
	switch {
	case !t.alive && !here && a.phase == following:
		delete(a.tasks, name)
		a.showTasks()
	case !t.alive || t.cut:
	case !here:
		a.log.Warn("task was taken from this member", "task", a.full(name), "to", uint64(at.Member), "why", at.Why)
		a.cutOff(name, t)
	case !at.Release && a.phase == following:
	case t.limit.IsZero():
		t.limit = a.now.Add(stopTimeout)
		a.out.tell = append(a.out.tell, taskMessage{name, taskactor.Halt{}})
		a.wakeAt(t.limit)
	case a.due(t.limit):
		late := fmt.Errorf("task %s did not stop within %s: what it had not committed is repeated", a.full(name), stopTimeout)
		a.log.Warn("task is ended as it is", "task", a.full(name), "err", late)
		a.cutOff(name, t)
		if a.phase == leaving {
			a.end = errors.Join(a.end, late)
		}
	}
}

func (a *application) cutOff(name string, t *hostedTask) {
	t.cut, t.state = true, app.TaskMoving
	a.releaseAttempt(t)
	t.show()
	a.out.stop = append(a.out.stop, name)
}

func (a *application) full(name string) string { return a.view.graph.App + "/" + name }

// begin gives a task the life that the table has placed here.
func (a *application) begin(name string, at placement.Task) {
	t := a.tasks[name]
	if t == nil {
		t = a.addTask(name, at)
	}
	p := Placed{App: a.view.graph.App, Task: name, Epoch: at.Epoch, Producer: Producer(at.Producer)}
	a.releaseAttempt(t)
	t.life = newAttempt(a.view, p, a.tasksPaused)
	t.life.warm = a.standbys[name].warm
	delete(a.standbys, name)
	t.epoch, t.alive, t.paused, t.state = p.Epoch, true, false, app.TaskStarting
	t.clock.Ahead, t.stopped, t.restored = 0, nil, nil
	t.reads, t.limit, t.cut = a.inputs[name], time.Time{}, false
	t.show()
	a.hasRows(name)
	a.out.start = append(a.out.start, p)
}

// addTask takes in a task that is new here, with the crashes that it had elsewhere.
func (a *application) addTask(name string, at placement.Task) *hostedTask {
	t := &hostedTask{seen: &atomic.Pointer[shown]{}}
	for range at.Crashes {
		t.crashes.Crash(supervise.Task(), a.now, nil)
	}
	t.restarts = at.Crashes
	if at.From != 0 {
		a.log.Info("task moved", "task", a.full(name), "from", uint64(at.From), "to", uint64(at.Member), "why", at.Why)
		a.out.moved = append(a.out.moved, name)
	}
	a.tasks[name] = t
	return t
}

// endAttempt notes that a life of a task is over, unless a newer one has begun. After a crash another one follows, later each
// time, until the crashes are too many: then that task is stopped and the others go on. Any other error ends the
// application: another life would meet the same.
func (a *application) endAttempt(e ended) {
	t := a.tasks[e.task]
	if t == nil || t.epoch != e.epoch || !t.alive {
		return
	}
	t.alive = false
	a.releaseAttempt(t)
	a.handleEnd(e.task, t, e.err)
	t.show()
	a.look()
}

// handleEnd decides what follows the end of a life.
func (a *application) handleEnd(name string, t *hostedTask, err error) {
	full := a.full(name)
	var crash *taskactor.Crash
	err = a.view.withSkipHint(err)
	switch {
	case err == nil || t.cut:
		t.state = app.TaskStopped
		if a.view.shared {
			t.state = app.TaskMoving
		}
		return
	case a.view.shared && (fenced(err) || errors.Is(err, fault.Closing) || !a.lease.Valid(a.now) && fault.CodeOf(err).Retryable()):
		// It has moved, or members were out of reach. If the table leaves it here, it gets another life.
		t.state, t.last, t.again = app.TaskRestarting, err, a.now.Add(retryDelay)
		a.log.Warn("task cannot go on in this life", "task", full, "epoch", t.epoch, "err", err)
		return
	case !errors.As(err, &crash):
		t.state, t.last = app.TaskFailed, err
		if a.failed == nil {
			a.failed = err
		}
		return
	}
	t.last = err
	policy := supervise.Task()
	pause, again := t.crashes.Crash(policy, a.now, a.rng)
	if again {
		t.state, t.again = app.TaskRestarting, a.now.Add(pause)
		t.restarts++
		a.log.Error("task crashed", "task", full, "topic", crash.Topic, "partition", crash.Partition,
			"offset", crash.Offset, "again", pause, "err", crash.Err, "stack", string(crash.Stack))
		return
	}
	t.state = app.TaskFailed
	t.stopped = fmt.Errorf("task %s is stopped, it crashed more often than %d times within %s: %w", full,
		policy.Restarts, policy.Within, err)
	a.log.Error("task stopped: it crashed too often", "task", full, "topic", crash.Topic,
		"partition", crash.Partition, "offset", crash.Offset, "err", crash.Err, "stack", string(crash.Stack))
}

// takeEvent takes what a life says of itself, unless a newer one has begun.
func (a *application) takeEvent(m taskEvent) {
	t := a.tasks[m.task]
	if t == nil || t.epoch != m.epoch || !t.alive || t.cut {
		return
	}
	switch what := m.what.(type) {
	case nowRunning:
		t.state = app.TaskRunning
	case nowPaused:
		t.paused = bool(what)
	case task.Restored:
		t.restored = maps.Clone(t.restored) // others read the one that was published
		if t.restored == nil {
			t.restored = map[string]task.Restored{}
		}
		t.restored[what.Store] = what
		if what.Next < what.End {
			t.state = app.TaskRestoring
		}
	}
	t.show()
}

// restartNow lets a task begin at once that waits after a crash, or is stopped because there were too many.
func (a *application) restartNow(name string) {
	t := a.tasks[name]
	if t == nil || t.alive {
		return
	}
	if t.stopped != nil {
		t.state, t.stopped = app.TaskRestarting, nil
	}
	t.crashes, t.again = supervise.History{}, time.Time{}
	t.show()
	a.look()
}

// overWith returns why the application has to end: what was not a crash, or that all of its tasks are stopped. Beside other
// hosts it stays with those: its end would send them round.
func (a *application) overWith(inputs map[string]int) error {
	if a.failed == nil && a.view.graph.Bounded { // it could never come to its end
		return a.stoppedTasks()
	}
	if a.failed != nil || len(inputs) == 0 || len(a.table.Hosts) > 1 {
		return a.failed
	}
	for name := range inputs {
		if t := a.tasks[name]; t == nil || t.stopped == nil {
			return nil
		}
	}
	return a.stoppedTasks()
}

// stoppedTasks names the tasks that crashed too often.
func (a *application) stoppedTasks() error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(a.tasks)) {
		errs = append(errs, a.tasks[name].stopped)
	}
	return errors.Join(errs...)
}

func (a *application) alive() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(a.tasks)) {
		if a.tasks[name].alive {
			names = append(names, name)
		}
	}
	return names
}

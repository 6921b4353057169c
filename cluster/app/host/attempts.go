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
	"github.com/millstream-io/millstream/cluster/app/diagnosis"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/task"
)

// hostedTask is the state of a task across all its attempts on this host.
type hostedTask struct {
	shown
	seen    *atomic.Pointer[shown] // the snapshot for other goroutines
	crashes supervise.History
	again   time.Time // earliest next attempt
	stopped error     // it has crashed too often, and gets no further attempt

	handover *task.Handover // for the next attempt

	reads int       // its input partitions when the attempt began
	limit time.Time // the deadline of a graceful stop
	cut   bool      // its attempt is being aborted
}

// placed returns a task's placement, and whether that is on this host's current run.
func (a *application) placed(name string) (placement.Task, bool) {
	at, ok := a.table.Tasks[name]
	return at, ok && at.Member == a.view.self && a.lease.Registered()
}

// followTable stops and starts attempts until they match the table.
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

// windDown advances the stop of a task that must leave this host.
func (a *application) windDown(name string, t *hostedTask) {
	at, here := a.placed(name)
	switch {
	case !t.alive && !here && a.phase == following:
		delete(a.tasks, name)
		a.showTasks()
	case !t.alive || t.cut:
	case !here:
		a.log.Warn("task was taken from this node", "task", a.full(name), "to", uint64(at.Member), "why", at.Why)
		a.cutOff(name, t)
	case !at.Release && a.phase == following:
	case t.limit.IsZero():
		t.limit = a.now.Add(stopTimeout)
		a.out.tell = append(a.out.tell, taskMessage{name, taskactor.Halt{}})
		a.wakeAt(t.limit)
	case a.due(t.limit):
		late := fmt.Errorf("task %s did not stop within %s: what it had not committed is repeated", a.full(name), stopTimeout)
		a.log.Warn("task is aborted", "task", a.full(name), "err", late)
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

// begin starts the attempt that the table has placed on this host.
func (a *application) begin(name string, at placement.Task) {
	t := a.tasks[name]
	if t == nil {
		t = a.addTask(name, at)
	}
	p := Placed{App: a.view.graph.App, Task: name, Epoch: at.Epoch, Producer: Producer(at.Producer)}
	a.releaseAttempt(t)
	t.attempt = newAttempt(a.view, p, a.tasksPaused)
	t.attempt.warm, t.attempt.errors = a.standbys[name].warm, t.errors
	t.attempt.handover, t.handover = t.handover, nil
	delete(a.standbys, name)
	t.epoch, t.alive, t.paused, t.state = p.Epoch, true, false, app.TaskStarting
	t.clock.Ahead, t.stopped, t.restored = 0, nil, nil
	t.reads, t.limit, t.cut = a.inputs[name], time.Time{}, false
	t.show()
	a.hasRows(name)
	a.out.start = append(a.out.start, p)
}

// addTask adds a task that is new on this host, with its crash count from other hosts.
func (a *application) addTask(name string, at placement.Task) *hostedTask {
	t := &hostedTask{seen: &atomic.Pointer[shown]{}}
	for range at.Crashes {
		t.crashes.Crash(supervise.Task(), a.now, nil)
	}
	t.restarts, t.errors = at.Crashes, new(diagnosis.ErrorLog)
	if at.From != 0 {
		a.log.Info("task moved", "task", a.full(name), "from", uint64(at.From), "to", uint64(at.Member), "why", at.Why)
		a.out.moved = append(a.out.moved, name)
	}
	a.tasks[name] = t
	return t
}

// endAttempt records the end of a task's attempt, unless a newer one has started. After a crash the task is restarted with
// backoff until its restart budget is spent; then that task stops and the others continue. Any other error ends the application,
// because another attempt would get the same error.
func (a *application) endAttempt(e ended) {
	t := a.tasks[e.task]
	if t == nil || t.epoch != e.epoch || !t.alive {
		return
	}
	t.alive = false
	a.releaseAttempt(t)
	if rejected, ok := errors.AsType[*task.RejectedError](e.err); ok && !t.cut { // no crash: the next attempt fails one message
		t.state, t.again, t.handover = app.TaskRestarting, a.now, rejected.Handover
		a.log.Info("task restarts to take back a message", "task", a.full(e.task), "err", rejected)
	} else {
		a.handleEnd(e.task, t, e.err)
		t.logEnd(a.now, e.err)
	}
	t.show()
	a.look()
}

// handleEnd decides what follows the end of an attempt.
func (a *application) handleEnd(name string, t *hostedTask, err error) {
	full := a.full(name)
	var crash *taskactor.Crash
	err = a.view.withSkipHint(err)
	abandoned := errors.Is(err, taskactor.ErrAbandoned)
	if abandoned {
		a.log.Warn("task was interrupted inside a record", "task", full, "err", err)
	}
	switch {
	case err == nil || t.cut || abandoned && !t.limit.IsZero():
		t.state = app.TaskStopped
		if a.view.shared {
			t.state = app.TaskMoving
		}
		return
	case abandoned: // for a pause, in which the next attempt starts
		t.state, t.again = app.TaskRestarting, a.now
		return
	case a.view.shared && (fenced(err) || errors.Is(err, fault.Closing) || !a.lease.Valid(a.now) && fault.CodeOf(err).Retryable()):
		// The task has moved, or nodes were unreachable. If the table leaves it here, it gets another attempt.
		t.state, t.last, t.again = app.TaskRestarting, err, a.now.Add(retryDelay)
		a.log.Warn("task attempt cannot continue", "task", full, "epoch", t.epoch, "err", err)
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

// takeEvent takes a report of an attempt, unless a newer attempt has started.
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
		t.restored = maps.Clone(t.restored) // other goroutines read the published map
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

// restartNow restarts a task that is in backoff, or has stopped after too many crashes.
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

// overWith returns why the application must end: an error other than a crash, or that all its tasks have stopped. While there are
// other hosts, stopped tasks do not end it, because that would only pass them from host to host.
func (a *application) overWith(inputs map[string]int) error {
	if a.failed == nil && a.view.graph.Bounded { // a bounded run cannot complete without them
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

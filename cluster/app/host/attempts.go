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

// The controller's table says which tasks belong on this host, each with an epoch. An epoch serves one attempt:
// followTable starts it, and after its end the task needs a new epoch, which a heartbeat requests. For example:
//
//	the table has task 0_1 here, with epoch 7   attempt 7 starts
//	user code panics                            the task waits for its backoff, and a heartbeat then requests an epoch
//	the table has epoch 8                       attempt 8 starts
//	the table asks for its release              the attempt is told to halt, so it commits and ends; a heartbeat reports that
//	the table has the task on another node      this host forgets it
//
// What follows an attempt depends on its error (handleEnd):
//
//	none, or the host has aborted it            nothing: the table decides
//	fenced, or nodes are unreachable            another attempt after retryDelay, if other hosts may exist; it is no crash
//	a crash                                     another attempt after a backoff; when the budget is spent, only this task stops
//	any other                                   the application ends, because another attempt would get the same error
//
// Special cases:
//   - A task that the table takes away without a release is aborted at once, because another node may already run it.
//     So is one that does not halt within stopTimeout.
//   - A task waits until its standby on this host has ended, because the attempt takes over the standby's state.
//   - The count of crashes moves with a task, so that a move does not renew its budget.
//   - An attempt that ends to take back an actor's message, or that is interrupted for a pause, restarts at once, and
//     is no crash.

// hostedTask is the state of a task across all its attempts on this host.
type hostedTask struct {
	shown
	seen    *atomic.Pointer[shown] // the snapshot for other goroutines
	crashes supervise.History
	retryAt time.Time // earliest next attempt
	stopped error     // it has crashed too often, and gets no further attempt

	handover *task.Handover // for the next attempt

	inputCount   int       // its input partitions when the attempt began
	stopDeadline time.Time // of a graceful stop; zero: it was not told to halt
	aborted      bool      // its attempt is being aborted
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
		t := a.tasks[name]
		epochIsUsed := at.Epoch <= a.usedUp || t != nil && at.Epoch <= t.epoch
		wanted := here && !at.Release && a.phase == following
		canStart := a.inputs[name] > 0 && !a.standbys[name].alive
		if wanted && canStart && !epochIsUsed {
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
	case !t.alive || t.aborted: // there is nothing left to stop
	case !here:
		a.log.Warn("task was taken from this node", "task", a.fullName(name), "to", uint64(at.Member), "why", at.Why)
		a.abort(name, t)
	case !at.Release && a.phase == following: // it stays
	case t.stopDeadline.IsZero():
		t.stopDeadline = a.now.Add(stopTimeout)
		a.out.tell = append(a.out.tell, taskMessage{name, taskactor.Halt{}})
		a.wakeAt(t.stopDeadline)
	case a.due(t.stopDeadline):
		late := fmt.Errorf("task %s did not stop within %s: what it had not committed is repeated", a.fullName(name), stopTimeout)
		a.log.Warn("task is aborted", "task", a.fullName(name), "err", late)
		a.abort(name, t)
		if a.phase == leaving {
			a.end = errors.Join(a.end, late)
		}
	}
}

func (a *application) abort(name string, t *hostedTask) {
	t.aborted = true
	t.state = app.TaskMoving
	a.releaseAttempt(t)
	t.show()
	a.out.stop = append(a.out.stop, name)
}

func (a *application) fullName(name string) string { return a.view.graph.App + "/" + name }

// begin starts the attempt that the table has placed on this host.
func (a *application) begin(name string, at placement.Task) {
	t := a.tasks[name]
	if t == nil {
		t = a.addTask(name, at)
	}
	p := Placed{App: a.view.graph.App, Task: name, Epoch: at.Epoch, Producer: Producer(at.Producer)}
	a.releaseAttempt(t)
	t.attempt = newAttempt(a.view, p, a.tasksPaused)
	t.attempt.warm = a.standbys[name].warm
	t.attempt.errors = t.errors
	t.attempt.handover = t.handover
	t.handover = nil
	delete(a.standbys, name)

	t.epoch = p.Epoch
	t.alive = true
	t.state = app.TaskStarting
	t.inputCount = a.inputs[name]

	// These were about the attempt before.
	t.paused = false
	t.clock.Ahead = 0
	t.stopped = nil
	t.restored = nil
	t.stopDeadline = time.Time{}
	t.aborted = false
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
	t.restarts = at.Crashes
	t.errors = new(diagnosis.ErrorLog)
	if at.From != 0 {
		a.log.Info("task moved", "task", a.fullName(name), "from", uint64(at.From), "to", uint64(at.Member), "why", at.Why)
		a.out.moved = append(a.out.moved, name)
	}
	a.tasks[name] = t
	return t
}

// runs reports whether the attempt of an epoch is the task's newest, and has not ended. t may be nil.
func (t *hostedTask) runs(epoch uint64) bool { return t != nil && t.epoch == epoch && t.alive }

// restartAt lets the task have its next attempt from a time on.
func (t *hostedTask) restartAt(at time.Time) {
	t.state = app.TaskRestarting
	t.retryAt = at
}

// endAttempt records the end of a task's attempt, unless a newer one has started.
func (a *application) endAttempt(e ended) {
	t := a.tasks[e.task]
	if !t.runs(e.epoch) {
		return
	}
	t.alive = false
	a.releaseAttempt(t)
	if rejected, ok := errors.AsType[*task.RejectedError](e.err); ok && !t.aborted { // no crash: the next attempt fails one message
		t.restartAt(a.now)
		t.handover = rejected.Handover
		a.log.Info("task restarts to take back a message", "task", a.fullName(e.task), "err", rejected)
	} else {
		a.handleEnd(e.task, t, e.err)
		t.logEnd(a.now, e.err)
	}
	t.show()
	a.look()
}

// handleEnd decides what follows the end of an attempt.
func (a *application) handleEnd(name string, t *hostedTask, err error) {
	full := a.fullName(name)
	var crash *taskactor.Crash
	err = a.view.withSkipHint(err)
	abandoned := errors.Is(err, taskactor.ErrAbandoned)
	if abandoned {
		a.log.Warn("task was interrupted inside a record", "task", full, "err", err)
	}
	toldToHalt := !t.stopDeadline.IsZero()
	stoppedByHost := t.aborted || abandoned && toldToHalt
	switch {
	case err == nil || stoppedByHost:
		t.state = app.TaskStopped
		if a.view.shared {
			t.state = app.TaskMoving
		}
		return
	case abandoned: // for a pause, in which the next attempt starts
		t.restartAt(a.now)
		return
	case a.view.shared && a.mayHaveMoved(err): // if the table leaves it here, it gets another attempt
		t.last = err
		t.restartAt(a.now.Add(retryDelay))
		a.log.Warn("task attempt cannot continue", "task", full, "epoch", t.epoch, "err", err)
		return
	case !errors.As(err, &crash):
		t.state = app.TaskFailed
		t.last = err
		if a.failed == nil {
			a.failed = err
		}
		return
	}
	t.last = err
	policy := supervise.Task()
	delay, withinBudget := t.crashes.Crash(policy, a.now, a.rng)
	if withinBudget {
		t.restartAt(a.now.Add(delay))
		t.restarts++
		a.log.Error("task crashed", "task", full, "topic", crash.Topic, "partition", crash.Partition,
			"offset", crash.Offset, "again", delay, "err", crash.Err, "stack", string(crash.Stack))
		return
	}
	t.state = app.TaskFailed
	t.stopped = fmt.Errorf("task %s is stopped, it crashed more often than %d times within %s: %w", full,
		policy.Restarts, policy.Within, err)
	a.log.Error("task stopped: it crashed too often", "task", full, "topic", crash.Topic,
		"partition", crash.Partition, "offset", crash.Offset, "err", crash.Err, "stack", string(crash.Stack))
}

// mayHaveMoved reports whether an attempt has ended because its task has moved, or because nodes were unreachable.
func (a *application) mayHaveMoved(err error) bool {
	if fenced(err) || errors.Is(err, fault.Closing) {
		return true
	}
	return !a.lease.Valid(a.now) && fault.CodeOf(err).Retryable()
}

// takeEvent takes a report of an attempt, unless a newer attempt has started.
func (a *application) takeEvent(m taskEvent) {
	t := a.tasks[m.task]
	if !t.runs(m.epoch) || t.aborted {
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
		t.state = app.TaskRestarting
		t.stopped = nil
	}
	t.crashes = supervise.History{}
	t.retryAt = time.Time{}
	t.show()
	a.look()
}

// reasonToEnd returns why the application must end: an error other than a crash, or that all its tasks have stopped.
// While there are other hosts, stopped tasks do not end it, because that would only pass them from host to host.
func (a *application) reasonToEnd(inputs map[string]int) error {
	switch {
	case a.failed != nil:
		return a.failed
	case a.view.graph.Bounded: // a bounded run cannot complete if any task has stopped
		return a.stoppedTasks()
	case len(inputs) == 0 || len(a.table.Hosts) > 1:
		return nil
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

package host

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/placement/lease"
	"github.com/millstream-io/millstream/proto/fault"
)

// stopTimeout bounds a graceful stop: outputs acknowledged, offsets committed.
const stopTimeout = 15 * time.Second

// retryDelay is the wait before topics are prepared again after an error, and before a fenced task is restarted.
const retryDelay = time.Second

// The inputs of an application's core. An input about a task attempt names its epoch.
type (
	begun        struct{}                     // Run has been called
	refresh      struct{}                     // topics or placements have changed
	timerFired   struct{}                     // the time of effects.wake has come
	tableChanged struct{ app *placement.App } // the application's entry in the table has changed
	leave        struct{ err error }          // Run must end; err may be nil
	setPaused    struct {                     // pause or resume the tasks
		paused bool
		done   func(error) // called when all running tasks have done so
	}
	restartNow struct{ task string } // restart a task that is in backoff or stopped

	ended struct { // an attempt is over
		task  string
		epoch uint64
		err   error
	}
	taskEvent struct { // a report of an attempt: task.Restored, nowRunning or nowPaused
		task  string
		epoch uint64
		what  any
	}
	nowRunning struct{}
	nowPaused  bool
)

// effects lists what the actor must do after a Step.
type effects struct {
	start     []Placed       // attempts to start
	moved     []string       // those of them that come from another host
	tell      []taskMessage  // messages to tasks
	stop      []string       // tasks to abort, without a final commit
	standBy   []string       // standbys to start
	standDown []string       // standbys to stop
	heartbeat *lease.Request // its response is a lease.Response
	response  []response     // to callers that wait for a pause or resume
	job       job            // for the goroutine of Run; nil: none
	wake      time.Time
	over      bool // the application has ended
}

type taskMessage struct {
	task string
	what any
}

type response struct {
	done func(error)
	err  error
}

// phase is the stage of an application's run.
type phase int

const (
	following phase = iota // it runs the tasks that the table assigns to it
	leaving                // its tasks finish what they have read
	gone
)

// application is the pure core for one application on this host. One goroutine calls Step; other goroutines read what it
// publishes in view.
type application struct {
	log  *slog.Logger
	rng  *rand.Rand
	view *view
	now  time.Time
	out  effects

	phase phase
	busy  bool      // Run's goroutine has a job
	stale bool      // something has changed since that job began
	ready bool      // the topics have been prepared once
	retry time.Time // when to prepare them again

	host   placement.Host
	subs   []placement.Sub // with the task counts of the last prepare job
	inputs map[string]int  // by task: its number of input partitions, as of the last prepare job
	table  *placement.App
	usedUp uint64 // epochs up to this one were in the table before Run began
	lease  *lease.Lease

	tasks    map[string]*hostedTask // that are placed here, or are still stopping
	standbys map[string]standbyState
	rows     map[string]bool // tasks that have state on the local disk

	failed      error // the task error that ends the application
	end         error // the error that was passed to leave
	paused      bool  // a user has paused it
	blocked     error // why it is paused regardless of users; see block
	tasksPaused bool  // its tasks have been told to pause
	waiters     []setPaused
}

func newApplication(v *view, table *placement.App, workers int, log *slog.Logger, rng *rand.Rand) *application {
	a := &application{
		log: log, rng: rng, view: v, table: table,
		host:  placement.Host{Run: rng.Uint64() | 1, Fingerprint: fingerprintOf(v.graph), Workers: workers, Standbys: v.graph.Standbys},
		tasks: map[string]*hostedTask{}, standbys: map[string]standbyState{}, rows: map[string]bool{},
	}
	a.lease = lease.New(lease.Config{Node: v.self, Run: a.host.Run, Shared: v.shared}, table)
	for _, t := range table.Tasks {
		a.usedUp = max(a.usedUp, t.Epoch)
	}
	if v.shared {
		a.subs = shapeOf(v.graph)
	}
	v.table.Store(table)
	return a
}

// Step takes one input and returns the effects. It does no I/O and reads no clock.
func (a *application) Step(now time.Time, in any) effects {
	a.now, a.out = now, effects{wake: a.out.wake}
	if m, ok := in.(taskEvent); ok { // frequent, and does not affect placement
		a.takeEvent(m)
		a.settlePause()
		return a.out
	}
	a.out.wake = time.Time{}
	a.take(in)
	if !a.retry.IsZero() && a.due(a.retry) {
		a.look()
	}
	a.publishLease()
	a.applyPause()
	a.followTable()
	a.followStandbys()
	a.heartbeat()
	a.settlePause()
	a.settleEnd()
	return a.out
}

func (a *application) take(in any) {
	switch in := in.(type) {
	case begun, refresh:
		a.look()
	case timerFired:
	case prepared:
		a.takePrepared(in)
	case lease.Response:
		a.takeResponse(in)
	case tableChanged:
		a.takeTable(in.app)
	case ended:
		a.endAttempt(in)
	case standbyEvent:
		a.takeStandbyEvent(in)
	case wiped:
		delete(a.rows, in.task)
	case setPaused:
		a.pause(in)
	case restartNow:
		a.restartNow(in.task)
	case leave:
		a.leave(in.err)
	default:
		must(false, "application %s is told %T", a.view.graph.App, in)
	}
}

// due reports whether a time has come. If it has not, due schedules a Step for that time.
func (a *application) due(at time.Time) bool {
	a.wakeAt(at)
	return !a.now.Before(at)
}

func (a *application) wakeAt(at time.Time) {
	if at.After(a.now) && (a.out.wake.IsZero() || at.Before(a.out.wake)) {
		a.out.wake = at
	}
}

func (a *application) takeTable(t *placement.App) {
	a.table = t
	a.view.table.Store(t)
	a.lease.Observe(t)
	if a.view.shared && a.lease.Registered() {
		a.setDesiredPause(t.Paused)
	}
}

// look starts a prepare job, which checks the topics and creates the missing ones.
func (a *application) look() {
	if a.phase != following || a.view.shared && !a.lease.Admitted() { // a rejected topology must create no topic
		return
	}
	if a.busy {
		a.stale = true
		return
	}
	a.busy, a.stale, a.retry = true, false, time.Time{}
	a.out.job = prepare{first: !a.ready}
}

// takePrepared derives the application's tasks from the result of a prepare job.
func (a *application) takePrepared(p prepared) {
	a.busy = false
	switch {
	case a.phase != following:
		return
	case p.over:
		a.leave(nil)
		return
	case !a.ready && (a.view.shared && lease.Unavailable(p.err) || fault.CodeOf(p.err) == fault.ThrottlingQuotaExceeded):
		a.refused(p.err)
		return
	case p.err != nil && !a.ready:
		a.leave(fmt.Errorf("run %s: %w", a.view.graph.App, p.err))
		return
	}
	a.ready = true
	for _, name := range p.rows {
		a.hasRows(name)
	}
	if err := a.reasonToEnd(p.inputs); err != nil {
		a.leave(err)
		return
	}
	switch {
	case changedInputs(p.err) && !a.view.graph.Bounded: // a bounded run would never end
		a.block(p.err)
	case p.err != nil:
		a.refused(p.err)
	default:
		a.unblock()
		a.takeInputs(p.inputs)
	}
	if a.stale {
		a.look()
	}
}

func (a *application) takeInputs(inputs map[string]int) {
	a.inputs, a.subs = inputs, shapeOf(a.view.graph)
	for name := range inputs {
		a.subs[a.view.id(name).Sub].Tasks++
	}
	for name, t := range a.tasks {
		t.inputCount = min(t.inputCount, inputs[name]) // a partition that is deleted and recreated counts as new
	}
}

// refused schedules a retry after a retriable error, and otherwise ends the application.
func (a *application) refused(err error) {
	if !fault.CodeOf(err).Retryable() {
		a.leave(err)
		return
	}
	a.log.Warn("tasks not placed yet", "app", a.view.graph.App, "err", err)
	a.retry = a.now.Add(retryDelay)
}

// leave makes the tasks finish the records that they have read. A task that crashes meanwhile is not restarted, because it would
// only reread what it had not committed.
func (a *application) leave(why error) {
	if a.phase == following {
		a.phase, a.end, a.host.Leaving = leaving, why, true
	}
}

// drained reports whether the application is ending, and none of its tasks or standbys runs here any more.
func (a *application) drained() bool {
	return a.phase == leaving && len(a.standbys) == 0 && len(a.alive()) == 0
}

// settleEnd ends the application once its tasks have ended and the table has dropped this host.
func (a *application) settleEnd() {
	if !a.drained() || a.busy || !a.withdrawn() {
		return
	}
	err := a.end
	if err == nil {
		err = errors.Join(a.failed, a.stoppedTasks()) // errors during the stop, and tasks that crashed too often
	}
	a.phase, a.out.over, a.out.job = gone, true, finish{err}
}

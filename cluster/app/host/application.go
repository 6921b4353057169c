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

// What an application is told. Whatever has to do with a life names its epoch.
type (
	begun        struct{}                     // Run waits
	refresh      struct{}                     // topics or placements have changed
	timerFired   struct{}                     // the time of effects.wake has come
	tableChanged struct{ app *placement.App } // the table says something else of the application
	leave        struct{ err error }          // Run is to end, for a reason or for none
	setPaused    struct {                     // take no more records, or go on
		paused bool
		done   func(error) // when all tasks that run do so
	}
	restartNow struct{ task string } // a task that waits, or is stopped, may begin at once

	ended struct { // a life is over
		task  string
		epoch uint64
		err   error
	}
	taskEvent struct { // what a life says of itself: task.Restored, nowRunning or nowPaused
		task  string
		epoch uint64
		what  any
	}
	nowRunning struct{}
	nowPaused  bool
)

// effects are what a Step wants to be done.
type effects struct {
	start     []Placed       // lives to begin
	moved     []string       // those of them that come from another host
	tell      []taskMessage  // messages to tasks
	stop      []string       // tasks that are ended as they are
	standBy   []string       // standbys to begin
	standDown []string       // … and to end
	heartbeat *lease.Request // answered by a lease.Response
	response  []response     // to who waits for a pause
	job       job            // for the goroutine of Run; nil: none
	wake      time.Time
	over      bool // the application is gone
}

type taskMessage struct {
	task string
	what any
}

type response struct {
	done func(error)
	err  error
}

// phase is how far an application is.
type phase int

const (
	following phase = iota // it has what tasks it can get
	leaving                // its tasks finish what they have read
	gone
)

// application decides what becomes of one application on this host. One goroutine calls Step; others read what it has
// published in view.
type application struct {
	log  *slog.Logger
	rng  *rand.Rand
	view *view
	now  time.Time
	out  effects

	phase phase
	busy  bool      // Run's goroutine has a job
	stale bool      // something has changed since that began
	ready bool      // the topics have been there once
	retry time.Time // look again

	host   placement.Host
	subs   []placement.Sub // with the tasks of the last look
	inputs map[string]int  // by task, how many partitions it reads by the last look
	table  *placement.App
	usedUp uint64 // the epochs that were in the table when Run began are of lives before
	lease  *lease.Lease

	tasks    map[string]*hostedTask // that are placed here, or still end
	standbys map[string]standbyState
	rows     map[string]bool // tasks that have some on the disk here

	failed      error // why the application ends
	end         error // … as whoever stopped it said
	paused      bool  // somebody wants that
	blocked     error // why it is paused whatever anybody says; see block
	tasksPaused bool  // its tasks are told to take no records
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

// Step takes what has happened and says what is to be done. It does no I/O and reads no clock.
func (a *application) Step(now time.Time, in any) effects {
	a.now, a.out = now, effects{wake: a.out.wake}
	if m, ok := in.(taskEvent); ok { // comes often, and changes nothing of where tasks live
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

// due reports whether a time has come. If not, there will be a Step then.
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

// look has Run's goroutine look at the topics, and make what is missing.
func (a *application) look() {
	if a.phase != following || a.view.shared && !a.lease.Admitted() { // a topology that is refused makes no topic
		return
	}
	if a.busy {
		a.stale = true
		return
	}
	a.busy, a.stale, a.retry = true, false, time.Time{}
	a.out.job = prepare{first: !a.ready}
}

// takePrepared decides which tasks there are now that the topics are as they are.
func (a *application) takePrepared(p prepared) {
	a.busy = false
	switch {
	case a.phase != following:
		return
	case p.over:
		a.leave(nil)
		return
	case !a.ready && a.view.shared && lease.Unavailable(p.err):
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
	if err := a.overWith(p.inputs); err != nil {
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
		t.reads = min(t.reads, inputs[name]) // what has gone and comes back is looked for again
	}
}

// refused tries later what may help, and ends the application otherwise.
func (a *application) refused(err error) {
	if !fault.CodeOf(err).Retryable() {
		a.leave(err)
		return
	}
	a.log.Warn("tasks not placed yet", "app", a.view.graph.App, "err", err)
	a.retry = a.now.Add(retryDelay)
}

// leave has the tasks finish what they have read. One that crashes on the way gets no other life for that: it would only
// read again what it had not committed.
func (a *application) leave(why error) {
	if a.phase == following {
		a.phase, a.end, a.host.Leaving = leaving, why, true
	}
}

// drained reports whether the application ends, and nothing of it works here any more.
func (a *application) drained() bool {
	return a.phase == leaving && len(a.standbys) == 0 && len(a.alive()) == 0
}

// settleEnd ends the application once its tasks have, and the table knows.
func (a *application) settleEnd() {
	if !a.drained() || a.busy || !a.withdrawn() {
		return
	}
	err := a.end
	if err == nil {
		err = errors.Join(a.failed, a.stoppedTasks()) // on the way down, or tasks that crashed too often while others went on
	}
	a.phase, a.out.over, a.out.job = gone, true, finish{err}
}

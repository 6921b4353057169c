package connector

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/placement/lease"
	"github.com/millstream-io/millstream/proto/record"
)

// A node runs a connector in runs: one for each generation of its settings. Each Step takes its input, and then does
// the same four things:
//
//  1. If the node closes or another generation is desired, the run begins to leave.
//  2. Attempts are stopped and started until they match the table (reconcile).
//  3. A run that leaves and has no attempt left ends, when its lease allows that. The desired generation then begins a
//     new run.
//  4. A heartbeat tells the controller what has changed.
//
// For example, task 0 runs here with generation 1:
//
//	it fails                       after its backoff, a heartbeat requests an epoch; the next attempt starts when the table has one
//	generation 2 is desired        the attempt is stopped
//	it ends                        a heartbeat says that the run is gone, and the next ones are for generation 2
//	the table has task 0 again     an attempt starts with the new settings
//
// Special cases:
//   - A run that has begun to leave does not turn back, even if its generation is desired again: its tasks may be
//     released already.
//   - An attempt that ignores its stop is abandoned after AbandonTime, so that it cannot block the connector. Its late
//     end is ignored.
//   - An attempt that has made progress, or has lasted for steadyTime, resets the backoff. Otherwise rare errors would
//     add up.
//   - A task that has finished, or has failed with a fatal error, gets no further attempt in this run, unless a Restart
//     asks for one.

// restartPolicy is the backoff after a task's error or panic. It is that of stream tasks without their budget: the other system
// may be down for days, and the task must resume by itself afterwards.
func restartPolicy() supervise.Policy {
	p := supervise.Task()
	p.Restarts = math.MaxInt
	p.Within = time.Hour
	return p
}

const (
	// steadyTime is how long an attempt without progress must last to reset the backoff.
	steadyTime = 2 * time.Minute
	// AbandonTime is how long the host waits for an attempt to stop before it goes on without it.
	AbandonTime = 15 * time.Second
	// fencedGrace is how long a source may run after its lease has expired. It outlasts a controller election, so an election
	// does not restart sources.
	fencedGrace = 10 * time.Second
)

// ended reports the end of an attempt. The other inputs of Step are DesiredState, Close, Restart and lease.Response; with any
// other input, Step only checks the table and the time.
type ended struct {
	task  int
	epoch uint64
	Outcome
}

// effects lists what the actor must do after a Step.
type effects struct {
	heartbeat     *lease.Request // its response is a lease.Response
	begin         []Attempt      // each is followed by an ended
	stop          []int          // task numbers
	abandoned     []int
	heartbeatErr  error     // to log: heartbeats have been failing for a while
	wake          time.Time // zero: never
	statusChanged bool      // the result of statuses has changed
}

// hosting is the pure core for one connector on one node.
type hosting struct {
	app    string
	self   record.MemberID
	shared bool // other nodes can join the cluster
	rng    *rand.Rand

	desired DesiredState
	closing bool
	current DesiredState // what the tasks on this node run; zero: there are none
	leaving bool         // the tasks are being stopped, whatever is desired by now
	tasks   map[int]*task
	known   map[int]placement.TaskProducer // the last producer of every task that the table has listed
	host    placement.Host
	lease   *lease.Lease

	now   time.Time
	table *placement.App
	out   effects
}

// task is a task that is placed on this node, or whose attempt has not ended yet.
type task struct {
	TaskStatus
	epoch   uint64 // of its last attempt
	alive   bool
	began   time.Time
	stopped time.Time // when that attempt was asked to stop; zero: it was not
	crashes supervise.History
	retryAt time.Time // earliest next attempt
}

func newHosting(t *placement.Table, name string, self record.MemberID, shared bool, rng *rand.Rand) *hosting {
	h := &hosting{
		app: placement.ConnectorApp(name), self: self, shared: shared, rng: rng,
		tasks: map[int]*task{}, known: map[int]placement.TaskProducer{},
	}
	h.newLease(time.Time{})
	// A standalone node has no lease whose expiry would remove the tasks that its last process left in the table.
	h.leaving = !shared && len(t.App(h.app).Tasks) > 0
	return h
}

// Step takes one input and says what must happen. It does no I/O and reads no clock.
func (h *hosting) Step(now time.Time, t *placement.Table, in any) effects {
	h.now = now
	h.out = effects{}
	h.refresh(t.App(h.app))
	switch in := in.(type) {
	case DesiredState:
		h.desired = in
	case Close:
		h.closing = true
	case Restart:
		h.restart(in.Tasks)
	case ended:
		h.takeEnd(in)
	case lease.Response:
		if h.lease.Handle(now, in).Warn {
			h.out.heartbeatErr = in.Err
		}
	}
	hasRun := h.current.Generation != 0
	isUnwanted := h.closing || h.current.Generation != h.desired.Generation
	if hasRun && isUnwanted {
		h.leaving = true
	}
	h.reconcile()
	if h.drained() && h.lease.Leave(now, h.closing) {
		h.current = DesiredState{}
		h.leaving = false
		h.out.statusChanged = true
		clear(h.tasks)
	}
	wantsRun := h.desired.Generation != 0 && !h.closing
	if wantsRun && h.idle() {
		h.current = h.desired
		h.beginRun(t)
	}
	h.heartbeat()
	return h.out
}

func (h *hosting) idle() bool { return h.current.Generation == 0 && !h.leaving }

func (h *hosting) refresh(a *placement.App) {
	if a == h.table {
		return
	}
	h.table = a
	h.lease.Observe(a)
	for n := range len(a.Tasks) {
		if at, ok := a.Tasks[taskName(n)]; ok {
			h.known[n] = at.Producer
		}
	}
}

func taskName(n int) string { return placement.TaskName(0, record.Partition(n)) }

// Placed returns the placement of task n of a connector, or false if the task is unassigned.
func Placed(t *placement.Table, connector string, n int) (placement.Task, bool) {
	at, ok := t.App(placement.ConnectorApp(connector)).Tasks[taskName(n)]
	return at, ok
}

// placed returns the placement of task n, and whether the table assigns it to this node's current run.
func (h *hosting) placed(n int) (placement.Task, bool) {
	at := h.table.Tasks[taskName(n)]
	return at, at.Member == h.self && h.lease.Registered()
}

// due reports whether a time has come. If it has not, due schedules a Step for that time.
func (h *hosting) due(at time.Time) bool {
	if !h.now.Before(at) {
		return true
	}
	if h.out.wake.IsZero() || at.Before(h.out.wake) {
		h.out.wake = at
	}
	return false
}

// reconcile stops and starts attempts until they match the table.
func (h *hosting) reconcile() {
	for n := range h.current.Tasks {
		at, here := h.placed(n)
		t := h.tasks[n]
		if t == nil && !here {
			continue
		}
		if t == nil {
			t = &task{}
			h.tasks[n] = t
			h.out.statusChanged = true
		}
		wanted := here && !at.Release && !h.leaving
		superseded := at.Epoch != t.epoch
		if t.alive && (!wanted || superseded || h.leaseLost()) {
			h.stop(n, t)
		}
		stopping := t.alive && !t.stopped.IsZero()
		if stopping && h.due(t.stopped.Add(AbandonTime)) {
			t.alive = false
			h.out.abandoned = append(h.out.abandoned, n)
		}
		switch {
		case !t.alive && !here:
			delete(h.tasks, n)
			h.out.statusChanged = true
		case wanted && at.Epoch > t.epoch && h.ready(t):
			h.begin(n, t, at)
		}
	}
}

// ready reports whether a task may have its next attempt now.
func (h *hosting) ready(t *task) bool {
	needsAttempt := !t.alive && !t.Failed && !t.Finished
	mayRun := needsAttempt && !h.leaving && h.lease.Valid(h.now)
	return mayRun && h.due(t.retryAt) // last, because due schedules a Step
}

func (h *hosting) begin(n int, t *task, at placement.Task) {
	t.epoch = at.Epoch
	t.alive = true
	t.began = h.now
	t.stopped = time.Time{}
	t.Begun = true
	t.Restarting = false
	h.out.statusChanged = true
	attempt := Attempt{Spec: h.current.Spec, Task: n, Epoch: at.Epoch, Producer: at.Producer}
	for _, other := range slices.Sorted(maps.Keys(h.known)) {
		if other >= h.current.Tasks { // an earlier generation had more tasks
			attempt.Retired = append(attempt.Retired, h.known[other])
		} else if other != n {
			attempt.Peers = append(attempt.Peers, h.known[other])
		}
	}
	h.out.begin = append(h.out.begin, attempt)
}

func (h *hosting) stop(n int, t *task) {
	if t.alive && t.stopped.IsZero() {
		t.stopped = h.now
		h.out.stop = append(h.out.stop, n)
	}
}

func (h *hosting) restart(tasks []int) {
	for _, n := range tasks {
		if t := h.tasks[n]; t != nil {
			h.stop(n, t)
			t.Restarting = true
			t.Failed = false
			t.Finished = false
			t.retryAt = time.Time{}
			t.resetBackoff()
			h.out.statusChanged = true
		}
	}
}

// resetBackoff makes the task's next error count as its first.
func (t *task) resetBackoff() {
	t.crashes = supervise.History{}
	t.FailingSince = time.Time{}
}

func (h *hosting) takeEnd(e ended) {
	t := h.tasks[e.task]
	if t == nil || !t.alive || t.epoch != e.epoch {
		return // it was abandoned
	}
	t.alive = false
	h.out.statusChanged = true
	hasWorked := e.Advanced || e.Finished || h.now.Sub(t.began) >= steadyTime
	if hasWorked {
		t.resetBackoff()
	}
	switch {
	case !t.stopped.IsZero(): // an error during a stop does not count against the next attempt
	case e.Err == "":
		t.Finished = e.Finished
	case e.Fatal:
		t.Failed = true
		t.LastError = e.Err
		t.LastErrorAt = h.now
		t.FailingSince = time.Time{}
	default:
		if t.FailingSince.IsZero() {
			t.FailingSince = h.now
		}
		delay, _ := t.crashes.Crash(restartPolicy(), h.now, h.rng)
		t.LastError = e.Err
		t.LastErrorAt = h.now
		t.retryAt = h.now.Add(delay)
		t.Retries++
	}
}

func (h *hosting) statuses() map[int]TaskStatus {
	all := make(map[int]TaskStatus, len(h.tasks))
	for n, t := range h.tasks {
		all[n] = t.TaskStatus
	}
	return all
}

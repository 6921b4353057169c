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

// restartPolicy is the backoff after a task's error or panic. It is that of stream tasks without their budget: the other system
// may be down for days, and the task must resume by itself afterwards.
func restartPolicy() supervise.Policy {
	p := supervise.Task()
	p.Restarts, p.Within = math.MaxInt, time.Hour
	return p
}

const (
	// steadyTime is how long an attempt without progress must last to reset the backoff.
	steadyTime = 2 * time.Minute
	// AbandonTime is how long a life that was told to stop is waited for.
	AbandonTime = 15 * time.Second
	// fencedGrace outlasts the election of a controller, which then costs a source nothing.
	fencedGrace = 10 * time.Second
)

// ended is an input of a hosting, beside Wish, Close, Restart and lease.Response. With any other it only looks at the table and the time.
type ended struct {
	task  int
	epoch uint64
	Outcome
}

// effects is what a Step wants done.
type effects struct {
	heartbeat     *lease.Request // answered by a lease.Response
	begin         []Attempt      // each answered by ended
	stop          []int          // tasks
	abandoned     []int
	heartbeatErr  error     // why no offer was taken for a while
	wake          time.Time // zero: never
	statusChanged bool      // standings has changed
}

// hosting is one connector on one member.
type hosting struct {
	app    string
	self   record.MemberID
	shared bool // others can join the cluster
	rng    *rand.Rand

	desired DesiredState
	closing bool
	current DesiredState // what the tasks here are of; zero: there are none
	leaving bool         // they are given up, whatever is wished by now
	tasks   map[int]*task
	known   map[int]placement.TaskProducer // of all tasks that were seen
	host    placement.Host
	lease   *lease.Lease

	now   time.Time
	table *placement.App
	out   effects
}

// task is one that is placed here, or whose life is not over yet.
type task struct {
	TaskStatus
	epoch   uint64 // of its last life
	alive   bool
	began   time.Time
	stopped time.Time // when that life was told to stop; zero: it was not
	crashes supervise.History
	retryAt time.Time // not before
}

func newHosting(t *placement.Table, name string, self record.MemberID, shared bool, rng *rand.Rand) *hosting {
	h := &hosting{
		app: placement.ConnectorApp(name), self: self, shared: shared, rng: rng,
		tasks: map[int]*task{}, known: map[int]placement.TaskProducer{},
	}
	h.newLease(time.Time{})
	// A member alone has no lease that would end what its last process has left in the table.
	h.leaving = !shared && len(t.App(h.app).Tasks) > 0
	return h
}

// Step takes one input and says what must happen. It does no I/O and reads no clock.
func (h *hosting) Step(now time.Time, t *placement.Table, in any) effects {
	h.now, h.out = now, effects{}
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
	h.leaving = h.leaving || h.current.Generation != 0 && (h.closing || h.current.Generation != h.desired.Generation)
	h.reconcile()
	if h.drained() && h.lease.Leave(now, h.closing) {
		h.current, h.leaving, h.out.statusChanged = DesiredState{}, false, true
		clear(h.tasks)
	}
	if h.idle() && h.desired.Generation != 0 && !h.closing {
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

// Placed is where a task of a connector lives; false: nowhere.
func Placed(t *placement.Table, connector string, n int) (placement.Task, bool) {
	at, ok := t.App(placement.ConnectorApp(connector)).Tasks[taskName(n)]
	return at, ok
}

// placed finds a task that the table gives to what runs here now.
func (h *hosting) placed(n int) (placement.Task, bool) {
	at := h.table.Tasks[taskName(n)]
	return at, at.Member == h.self && h.lease.Registered()
}

// due reports whether a time has come, and has the core woken then if it has not.
func (h *hosting) due(at time.Time) bool {
	if !h.now.Before(at) {
		return true
	}
	if h.out.wake.IsZero() || at.Before(h.out.wake) {
		h.out.wake = at
	}
	return false
}

// reconcile stops the lives that are not wanted, and begins those that are.
func (h *hosting) reconcile() {
	for n := range h.current.Tasks {
		at, here := h.placed(n)
		t := h.tasks[n]
		if t == nil && !here {
			continue
		}
		if t == nil {
			t = &task{}
			h.tasks[n], h.out.statusChanged = t, true
		}
		wanted := here && !at.Release && !h.leaving
		if t.alive && (!wanted || at.Epoch != t.epoch || h.leaseLost()) {
			h.stop(n, t)
		}
		if t.alive && !t.stopped.IsZero() && h.due(t.stopped.Add(AbandonTime)) {
			t.alive, h.out.abandoned = false, append(h.out.abandoned, n)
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

// ready reports whether a task may have its next life now.
func (h *hosting) ready(t *task) bool {
	return !t.alive && !t.Failed && !t.Finished && !h.leaving && h.lease.Valid(h.now) && h.due(t.retryAt)
}

func (h *hosting) begin(n int, t *task, at placement.Task) {
	t.epoch, t.alive, t.began, t.stopped = at.Epoch, true, h.now, time.Time{}
	t.Begun, t.Restarting, h.out.statusChanged = true, false, true
	l := Attempt{Spec: h.current.Spec, Task: n, Epoch: at.Epoch, Producer: at.Producer}
	for _, other := range slices.Sorted(maps.Keys(h.known)) {
		if other >= h.current.Tasks {
			l.Retired = append(l.Retired, h.known[other])
		} else if other != n {
			l.Peers = append(l.Peers, h.known[other])
		}
	}
	h.out.begin = append(h.out.begin, l)
}

func (h *hosting) stop(n int, t *task) {
	if t.alive && t.stopped.IsZero() {
		t.stopped, h.out.stop = h.now, append(h.out.stop, n)
	}
}

func (h *hosting) restart(tasks []int) {
	for _, n := range tasks {
		if t := h.tasks[n]; t != nil {
			h.stop(n, t)
			t.Restarting, t.Failed, t.Finished, t.FailingSince, h.out.statusChanged = true, false, false, time.Time{}, true
			t.crashes, t.retryAt = supervise.History{}, time.Time{}
		}
	}
}

func (h *hosting) takeEnd(e ended) {
	t := h.tasks[e.task]
	if t == nil || !t.alive || t.epoch != e.epoch {
		return // it was abandoned
	}
	t.alive, h.out.statusChanged = false, true
	if e.Advanced || e.Finished || h.now.Sub(t.began) >= steadyTime {
		t.crashes, t.FailingSince = supervise.History{}, time.Time{}
	}
	switch {
	case !t.stopped.IsZero(): // what goes wrong on the way out says nothing of the next life
	case e.Err == "":
		t.Finished = e.Finished
	case e.Fatal:
		t.Failed, t.LastError, t.LastErrorAt, t.FailingSince = true, e.Err, h.now, time.Time{}
	default:
		if t.FailingSince.IsZero() {
			t.FailingSince = h.now
		}
		delay, _ := t.crashes.Crash(restartPolicy(), h.now, h.rng)
		t.LastError, t.LastErrorAt, t.retryAt = e.Err, h.now, h.now.Add(delay)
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

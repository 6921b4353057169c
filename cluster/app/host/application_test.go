package host

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/placement/lease"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// driver plays everybody around the core of an application: the table, Run's goroutine and the tasks.
type driver struct {
	t     *testing.T
	a     *application
	now   time.Time
	epoch uint64
	read  map[string]int
	jobs  []job
	sent  []taskMessage
	wake  time.Time
	over  bool
	stops []string

	offer  *lease.Request // the heartbeat in flight
	starts []Placed
}

func newDriver(t *testing.T, read map[string]int) *driver {
	return drive(t, read, false)
}

func drive(t *testing.T, read map[string]int, shared bool) *driver {
	v := newView(inside, &plan.Graph{App: "shop", Subs: []*plan.Sub{{}}})
	v.self, v.shared = 1, shared
	t.Cleanup(v.revoke)
	d := &driver{t: t, now: time.Unix(1000, 0), read: read}
	d.a = newApplication(v, &placement.App{}, 1, slog.New(slog.DiscardHandler), rand.New(rand.NewPCG(1, 1)))
	d.step(begun{})
	return d
}

func (d *driver) step(in any) {
	e := d.a.Step(d.now, in)
	for _, w := range e.response {
		w.done(w.err)
	}
	d.sent, d.stops, d.wake, d.over = append(d.sent, e.tell...), append(d.stops, e.stop...), e.wake, d.over || e.over
	d.offer, d.starts = cmp.Or(e.heartbeat, d.offer), append(d.starts, e.start...)
	if e.job != nil {
		d.jobs = append(d.jobs, e.job)
	}
}

// accept responds to the heartbeat in flight, if there is one.
func (d *driver) accept(revision uint64) {
	if r := d.offer; r != nil {
		d.offer = nil
		d.step(lease.Response{ID: r.ID, Revision: revision})
	}
}

// place responds to the heartbeat in flight as a standalone node's controller does, and returns the tasks that get an attempt.
func (d *driver) place() []string {
	begin := slices.Sorted(maps.Keys(placement.PlanAlone(d.a.table, d.offer.Offer)))
	if len(begin) > 0 {
		d.epoch++
		is := &placement.App{Tasks: map[string]placement.Task{}}
		maps.Copy(is.Tasks, d.a.table.Tasks)
		for _, name := range begin {
			is.Tasks[name] = placement.Task{Member: 1, Epoch: d.epoch}
		}
		d.step(tableChanged{is})
	}
	d.accept(0)
	return begin
}

// settle works until there is nothing to do, and names the tasks that have got an attempt.
func (d *driver) settle() (begun []string) {
	for !d.over {
		switch {
		case len(d.jobs) > 0:
			d.jobs = d.jobs[1:]
			d.step(prepared{inputs: maps.Clone(d.read)})
		case d.offer != nil && !d.a.view.shared:
			begun = append(begun, d.place()...)
		default:
			return begun
		}
	}
	return begun
}

// end is what Run returns.
func (d *driver) end() error {
	d.t.Helper()
	d.settle()
	if len(d.jobs) != 1 || !d.over {
		d.t.Fatalf("the application is not over: %+v", d.jobs)
	}
	return d.jobs[0].(finish).err
}

func (d *driver) state(name string) app.TaskState {
	return d.a.view.task(name).report("app", name).State
}

func (d *driver) crash(name string) {
	d.step(ended{name, d.a.tasks[name].epoch, &taskactor.Crash{Err: errors.New("boom")}})
}

// Goal: an application requests its tasks, restarts crashed ones with backoff, restarts a task that gets more partitions, and
// ends in order. Method: play all of that, and check the heartbeats.
func TestLivesOfTasks(t *testing.T) {
	d := newDriver(t, map[string]int{"0_0": 1, "0_1": 1})
	if o := d.settle(); !slices.Equal(o, []string{"0_0", "0_1"}) {
		t.Fatalf("offered %+v", o)
	}
	d.step(taskEvent{"0_0", 1, nowRunning{}})
	if d.state("0_0") != app.TaskRunning || d.state("0_1") != app.TaskStarting {
		t.Errorf("states %s and %s", d.state("0_0"), d.state("0_1"))
	}
	d.crash("0_1")
	d.settle()
	if d.state("0_1") != app.TaskRestarting || !d.wake.After(d.now) || d.epoch != 1 {
		t.Fatalf("after a crash: %s, wakes %s, epoch %d", d.state("0_1"), d.wake, d.epoch)
	}
	d.now = d.wake
	d.step(timerFired{})
	if o := d.settle(); !slices.Equal(o, []string{"0_1"}) {
		t.Errorf("after the pause %+v is offered", o)
	}
	d.step(taskEvent{"0_1", 1, nowRunning{}}) // of the attempt before
	if d.state("0_1") != app.TaskStarting {
		t.Error("a report of an older attempt counts")
	}
	d.read["0_0"] = 2
	d.step(refresh{})
	d.settle()
	if d.epoch != 3 || d.a.tasks["0_0"].epoch != 3 {
		t.Errorf("a task that has more to read has epoch %d", d.a.tasks["0_0"].epoch)
	}
	d.step(leave{})
	if len(d.sent) != 2 || d.over {
		t.Fatalf("told %+v", d.sent)
	}
	d.step(ended{"0_0", 3, nil})
	d.step(ended{"0_1", 2, nil})
	if err := d.end(); err != nil {
		t.Error(err)
	}
}

// Goal: an application ends with the reason when all its tasks have crashed too often, or one has met what would meet the next
// attempt too; one that hangs holds up the end for a limited time. Method: each of these.
func TestEndsOfApplications(t *testing.T) {
	d := newDriver(t, map[string]int{"0_0": 1})
	for d.settle(); !d.over && len(d.jobs) == 0; d.settle() {
		if d.a.tasks["0_0"].alive {
			d.crash("0_0")
			continue
		}
		d.now = d.wake
		d.step(timerFired{})
	}
	if err := d.end(); err == nil || !strings.Contains(err.Error(), "crashed more often than") || d.state("0_0") != app.TaskFailed {
		t.Errorf("after too many crashes: %v, %s", err, d.state("0_0"))
	}

	d = newDriver(t, map[string]int{"0_0": 1, "0_1": 1})
	d.settle()
	d.step(ended{"0_0", 1, fault.New(fault.UnknownTopicOrPartition, "gone")})
	d.settle()
	d.step(ended{"0_1", 1, nil})
	if err := d.end(); !errors.Is(err, fault.UnknownTopicOrPartition) {
		t.Errorf("after an error: %v", err)
	}

	d = newDriver(t, map[string]int{"0_0": 1})
	d.settle()
	d.step(leave{ErrClosed})
	if d.wake != d.now.Add(stopTimeout) {
		t.Errorf("it waits until %s", d.wake)
	}
	d.now = d.wake
	d.step(timerFired{})
	if !slices.Equal(d.stops, []string{"0_0"}) || d.over {
		t.Errorf("stopped are %v", d.stops)
	}
	d.step(ended{"0_0", 1, nil})
	if err := d.end(); !errors.Is(err, ErrClosed) || !strings.Contains(err.Error(), "did not stop within") {
		t.Errorf("a task that hangs: %v", err)
	}
}

// Goal: the caller of a pause gets its response when the tasks have paused, including those that were only starting; a changed
// input pauses the application regardless of users, until it matches again. Method: each of these, with simulated reports of the
// tasks.
func TestPauses(t *testing.T) {
	d := newDriver(t, map[string]int{"0_0": 1, "0_1": 1})
	d.settle()
	d.step(taskEvent{"0_0", 1, nowRunning{}})
	answers := make(chan error, 4)
	pause := func(paused bool) { d.step(setPaused{paused, func(err error) { answers <- err }}) }
	taken := func() {
		t.Helper()
		if err := <-answers; err != nil {
			t.Errorf("pause or resume: %v", err)
		}
	}
	pause(true)
	if len(answers) != 0 || len(d.sent) != 2 {
		t.Fatalf("%d answers before a task has paused, %d are told", len(answers), len(d.sent))
	}
	d.step(taskEvent{"0_0", 1, nowPaused(true)})
	if len(answers) != 1 || d.state("0_0") != app.TaskPaused || !d.a.view.report().Paused {
		t.Fatalf("%d answers, the task is %s", len(answers), d.state("0_0"))
	}
	taken()
	pause(false)
	pause(true) // ends the wait of the one before
	if len(answers) != 2 {
		t.Errorf("%d answers of two that want the opposite", len(answers))
	}
	taken()
	taken()
	pause(false)
	d.step(taskEvent{"0_0", 1, nowPaused(false)})
	if taken(); d.state("0_0") != app.TaskRunning {
		t.Errorf("resumed, the task is %s", d.state("0_0"))
	}

	d.sent = nil
	changed := fault.New(fault.InvalidRequest, "more partitions than rows")
	d.step(refresh{})
	d.jobs = nil
	d.step(prepared{inputs: d.read, err: changed})
	if len(d.sent) != 2 || d.sent[0].what != any(task.Pause{Paused: true}) {
		t.Errorf("a changed input has told %+v", d.sent)
	}
	pause(false)
	if err := <-answers; !errors.Is(err, changed) {
		t.Errorf("a blocked application resumes: %v", err)
	}
	if why := Listings([]app.Report{d.a.view.report()})[0].PauseReason; why != changed.Error() {
		t.Errorf("it is listed with the reason %q", why)
	}
	d.step(refresh{})
	d.settle()
	if why := d.a.view.report().PauseReason; why != "" {
		t.Errorf("the reason %q stays", why)
	}
	if last := d.sent[len(d.sent)-1]; last.what != any(task.Pause{Paused: false}) || d.a.tasks["0_0"].last != nil {
		t.Errorf("when the inputs fit again %+v is told", last)
	}
}

// Goal: a bounded run whose partitions no longer fit what it keeps ends with the reason, where another application would pause.
func TestBoundedRunIsNotBlocked(t *testing.T) {
	d := newDriver(t, map[string]int{})
	d.a.view.graph.Bounded = true
	d.settle()
	d.step(refresh{})
	d.jobs = nil
	d.step(prepared{err: fault.New(fault.InvalidRequest, "a changelog has 2 partitions and needs 4")})
	if err := d.end(); !errors.Is(err, fault.InvalidRequest) {
		t.Error(err)
	}
}

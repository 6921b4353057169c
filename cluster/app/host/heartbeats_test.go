package host

import (
	"context"
	"slices"
	"testing"

	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// table shows a shared host a table with one task.
func (d *driver) table(revision uint64, at placement.Task) {
	d.step(tableChanged{&placement.App{
		Revision: revision, Hosts: map[record.MemberID]placement.Host{1: d.a.host, 2: {Run: 2}},
		Tasks: map[string]placement.Task{"0_0": at},
	}})
}

// hosting is a shared host whose task runs.
func hosting(t *testing.T) *driver {
	d := drive(t, map[string]int{"0_0": 1}, true)
	d.accept(0)
	d.settle()
	d.accept(0)
	d.table(1, placement.Task{Member: 1, Epoch: 1})
	d.accept(1)
	d.step(taskEvent{"0_0", 1, nowRunning{}})
	return d
}

// Goal: a host without heartbeat responses pauses before the controller's lease expires, and resumes only with a table as new as
// the response.
// Method: no response for two seconds, then one that is ahead of the table.
func TestHostWithoutLease(t *testing.T) {
	d := hosting(t)
	began := d.now
	for len(d.sent) == 0 && !d.wake.IsZero() {
		d.now = d.wake
		d.step(timerFired{})
	}
	if d.now.Sub(began) != placement.HostTrust || d.sent[0].what != any(task.Pause{Paused: true}) {
		t.Fatalf("after %s it has told %+v", d.now.Sub(began), d.sent)
	}
	if d.accept(5); len(d.sent) != 1 {
		t.Errorf("it goes on by an old table: %+v", d.sent)
	}
	if d.table(5, placement.Task{Member: 1, Epoch: 1}); len(d.sent) != 2 || len(d.starts) != 1 {
		t.Errorf("heard again, it has told %+v and begun %+v", d.sent, d.starts)
	}
}

// Goal: a task is released when its attempt is over and not before, also one that hangs; being fenced does not end Run.
// Method: each of these.
func TestRelease(t *testing.T) {
	d := hosting(t)
	d.table(2, placement.Task{Member: 1, Epoch: 1, Next: 2, Release: true})
	if len(d.sent) != 1 || d.sent[0].what != any(taskactor.Halt{}) || d.a.attemptReports()["0_0"].Released {
		t.Fatalf("told %+v, says %+v", d.sent, d.a.attemptReports())
	}
	d.now = d.now.Add(stopTimeout)
	if d.step(timerFired{}); len(d.stops) != 1 {
		t.Error("a task that hangs is waited for")
	}
	if d.step(ended{"0_0", 1, context.Canceled}); !d.a.attemptReports()["0_0"].Released || d.a.failed != nil {
		t.Errorf("says %+v, fails by %v", d.a.attemptReports(), d.a.failed)
	}

	d = hosting(t)
	d.step(ended{"0_0", 1, fault.New(fault.ProducerFenced, "late")})
	d.settle()
	if d.table(2, placement.Task{Member: 2, Epoch: 2}); d.a.phase != following || len(d.a.view.report().Tasks) != 0 {
		t.Errorf("after a fence: phase %d, %+v", d.a.phase, d.a.view.report())
	}
}

// Goal: a task begins when its standby here has ended, and with what that had in memory. Method: place it where it is stood by.
func TestHandOver(t *testing.T) {
	d, warm := drive(t, map[string]int{"0_0": 1}, true), &task.Warm{}
	d.a.view.graph.Subs[0].Stores = []*plan.Store{{Changelog: "c"}}
	d.accept(0)
	d.settle()
	d.table(1, placement.Task{Member: 2, Epoch: 1, Next: 1})
	d.table(2, placement.Task{Member: 1, Epoch: 2})
	if !slices.Equal(d.a.out.standDown, []string{"0_0"}) || len(d.starts) > 0 {
		t.Fatalf("%+v", d.a.out)
	}
	d.step(standbyEvent{"0_0", warm})
	if d.step(standbyEvent{"0_0", standbyEnded{}}); d.a.tasks["0_0"].attempt.warm != warm {
		t.Error("the task begins without them")
	}
}

// Goal: a cluster that is slow to give new topics their leaders does not end a run. Method: the first look at the topics says so.
func TestTopicsWithoutLeadersAreWaitedFor(t *testing.T) {
	d := drive(t, map[string]int{"0_0": 1}, true)
	d.accept(0)
	d.jobs = nil
	d.step(prepared{err: fault.New(fault.LeaderNotAvailable, "no leaders yet")})
	d.now = d.now.Add(retryDelay)
	if d.step(timerFired{}); d.a.phase != following || len(d.jobs) != 1 || d.jobs[0] != job(prepare{first: true}) {
		t.Errorf("it goes on with %+v, and ends with %v", d.jobs, d.a.end)
	}
}

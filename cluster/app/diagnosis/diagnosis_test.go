package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology/task"
)

// Goal: the shares are those of the time spent, a stuck task is measured without its help, and the past is forgotten. Method: a
// schedule whose shares are known.
func TestMeter(t *testing.T) {
	var m Meter
	at := func(seconds int) time.Time { return time.Unix(int64(1000+seconds), 0) }
	want := func(seconds int, l app.Load) {
		if t.Helper(); m.Load(at(seconds)) != l {
			t.Errorf("after %d s: %+v", seconds, m.Load(at(seconds)))
		}
	}
	m.Queued(at(0))
	m.Started(at(2))
	m.Stopped(at(6), 40, task.Backpressure{Cause: task.ByOutput, Topic: "out"})
	m.Started(at(14))
	m.Stopped(at(15), 10, task.Backpressure{})
	want(20, app.Load{Records: 50, WindowMs: 20_000, Busy: 0.25, Backpressure: 0.5, Cause: app.CauseOutput, Topic: "out"})
	want(51, app.Load{WindowMs: 31_000})
	m.Started(at(51))
	want(1e6+2, app.Load{WindowMs: 32_000, Busy: 1})
}

// Goal: repetitions are counted, a flood of one outcome evicts no other, and messages are short and valid. Method: such a flood.
func TestErrorLog(t *testing.T) {
	var l ErrorLog
	for range 2 {
		l.Add(app.TaskError{Outcome: app.OutcomeDeadLetter, Message: "x" + strings.Repeat("é", 1000)})
	}
	for n := range 100 {
		l.Add(app.TaskError{Outcome: app.OutcomeRetried, Message: fmt.Sprint(n)})
	}
	got := l.Last()
	dead := got[len(got)-1]
	if len(got) != keptPerOutcome+1 || got[0].Message != "99" || dead.Count != 2 ||
		len(dead.Message) > 510 || !utf8.ValidString(dead.Message) {
		t.Errorf("%+v", got)
	}
}

// Goal: skew compares the tasks of one sub-topology, equal findings are merged, and a task without lag has none. Method: five tasks.
func TestExplain(t *testing.T) {
	var d app.Description
	for _, c := range []struct {
		name         string
		records, lag int64
	}{{"0_0", 100, 700}, {"0_1", 90, 10}, {"0_2", 0, 0}, {"1_0", 5000, 0}, {"1_1", 5000, 0}} {
		load := app.Load{Records: c.records, WindowMs: 30_000, Backpressure: 0.9, Cause: app.CauseCommit}
		d.Tasks = append(d.Tasks, app.TaskDetail{Task: app.Task{Task: c.name, State: app.TaskRunning, Load: load}, LagRecords: c.lag})
	}
	Explain(&d)
	got := fmt.Sprint(d.Tasks[0].Skew, d.Tasks[2].Skew, d.Tasks[3].Skew)
	for _, f := range d.Findings {
		got += fmt.Sprint(" ", f.Kind, f.Tasks)
	}
	if got != "2.67 0 1 backpressure[0_0 0_1] skew[0_0]" {
		t.Error(got)
	}
	d.Tasks[0].Load.Cause = app.CauseRetry
	if Explain(&d); d.Findings[len(d.Findings)-1].Kind == "skew" {
		t.Errorf("a task that waits for a retry is said to have a hot key: %+v", d.Findings)
	}
}

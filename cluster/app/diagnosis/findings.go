package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
)

// The thresholds of findings.
const (
	highBackpressure = 0.5
	highBusy         = 0.8
	minWindow        = time.Second // a task that has just started is always busy

	highSkew   = 1.8 // below 2, the most that one of two tasks can have
	minSkewLag = 100 // records; fewer are uneven by chance

	farBehind   = time.Minute // a watermark, behind the newest event time that its task has read
	maxFindings = 12
)

// Explain sets the skew of the tasks and the findings of a description that covers all hosts.
func Explain(d *app.Description) {
	setSkew(d.Tasks)
	d.Findings = nil
	if d.State == app.Paused {
		d.Findings = []app.Finding{{Kind: "paused", Tasks: []string{}, Text: "the application is paused", Hint: "resume it"}}
		if slices.ContainsFunc(d.Tasks, func(t app.TaskDetail) bool { return t.State == app.TaskPaused && t.Error != "" }) {
			d.Findings[0].Hint = "resume it; if its inputs have grown, stop it and run: millstream app reset " + d.Name + " --execute"
		}
	}
	for _, check := range []func(app.TaskDetail) app.Finding{notRunning, backpressure, saturated, skewed, heldBack} {
		at := map[string]int{}
		for _, t := range d.Tasks {
			f := check(t)
			if i, known := at[f.Text]; known {
				d.Findings[i].Tasks = append(d.Findings[i].Tasks, t.Task.Task)
			} else if f.Kind != "" && len(d.Findings) < maxFindings {
				at[f.Text], f.Tasks = len(d.Findings), []string{t.Task.Task}
				d.Findings = append(d.Findings, f)
			}
		}
	}
}

// work includes the lag, because a saturated task processes no more records however many it gets.
func work(t app.TaskDetail) float64 {
	return float64(max(t.Load.Records, 0)) + float64(max(t.LagRecords, 0))
}

func setSkew(tasks []app.TaskDetail) {
	subOf := func(t app.TaskDetail) string {
		sub, _, _ := strings.Cut(t.Task.Task, "_")
		return sub
	}
	total, count := map[string]float64{}, map[string]float64{}
	for _, t := range tasks {
		total[subOf(t)] += work(t)
		count[subOf(t)]++
	}
	for i, t := range tasks {
		tasks[i].Skew = ratio(work(t), total[subOf(t)]/count[subOf(t)])
	}
}

func notRunning(t app.TaskDetail) app.Finding {
	stopped := t.State == app.TaskFailed || t.State == app.TaskRestarting
	switch {
	case stopped && t.Topic != "":
		return app.Finding{Kind: "failed", Text: "a record cannot be processed", Hint: "fix the program, or skip the record"}
	case stopped:
		return app.Finding{Kind: "failed", Text: "processing has stopped with an error", Hint: "see the task's error and the log"}
	case t.State == app.TaskRestoring:
		return app.Finding{Kind: "restoring", Text: "state is being restored from changelogs", Hint: "wait; standbys avoid this"}
	}
	return app.Finding{}
}

// remedies has the text and the hint for each cause of backpressure.
var remedies = map[string][2]string{
	app.CauseOutput:    {"output is acknowledged too slowly", "check that the topic exists, and its leaders, disks and quotas"},
	app.CauseCommit:    {"commits take too long", "check the disks, the changelog topics and the coordinators"},
	app.CauseCalls:     {"asynchronous calls or actors are at their limit", "make the calls faster, or allow more at a time"},
	app.CauseRetry:     {"a failed record waits for its retry", "see the last errors; fix the cause, or skip the record"},
	app.CauseTable:     {"records wait until a joined table is read", "check the lag of the table, and of the application that writes it"},
	app.CauseAlignment: {"input is too far ahead of other partitions in event time", "look at the input that holds the watermark back"},
	app.CauseGrowth:    {"input got more partitions, and its earlier records go first", "look at the other tasks that read it"},
	app.CauseCPU:       {"all task workers are occupied", "add task workers, nodes or instances; look for busy tasks on the same host"},
}

// behind reports whether a task has records waiting, and has been measured for long enough to say why.
func behind(t app.TaskDetail) bool {
	return t.State == app.TaskRunning && t.LagRecords > 0 && t.Load.WindowMs >= minWindow.Milliseconds()
}

func backpressure(t app.TaskDetail) app.Finding {
	remedy, known := remedies[t.Load.Cause]
	dominant := t.Load.Busy+t.Load.Backpressure >= highBusy && t.Load.Backpressure > t.Load.Busy
	if !known || !behind(t) || t.Load.Backpressure < highBackpressure && !dominant {
		return app.Finding{}
	}
	f := app.Finding{Kind: "backpressure", Text: remedy[0], Hint: remedy[1]}
	if t.Load.Topic != "" {
		f.Text += fmt.Sprintf(" (topic %s)", t.Load.Topic)
	}
	return f
}

func saturated(t app.TaskDetail) app.Finding {
	if !behind(t) || t.Load.Busy+t.Load.Backpressure < highBusy || t.Load.Busy < t.Load.Backpressure {
		return app.Finding{}
	}
	return app.Finding{
		Kind: "busy", Text: "operators are busy most of the time",
		Hint: "make the functions faster, move waits into Async, or use more partitions",
	}
}

// skewed leaves out a task that waits for a retry or for its turn, whose lag grows however evenly the keys are spread.
func skewed(t app.TaskDetail) app.Finding {
	if !behind(t) || t.Skew < highSkew || t.LagRecords < minSkewLag || t.Load.Cause == app.CauseRetry || t.Load.Cause == app.CauseGrowth {
		return app.Finding{}
	}
	return app.Finding{
		Kind: "skew", Text: "far more records are due than in the other partitions", Hint: "look for a hot key; choose a key with more values",
	}
}

func heldBack(t app.TaskDetail) app.Finding {
	c := t.Clock
	if c == nil || c.HeldBy == nil || c.NewestMs-c.StreamTimeMs < farBehind.Milliseconds() {
		return app.Finding{}
	}
	return app.Finding{
		Kind: "watermark", Text: "the watermark is held back by " + c.HeldBy.String(),
		Hint: "windows and timers wait for that input: check its producer and its lag",
	}
}

package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
)

// maxTaskProblems is how many distinct errors of tasks are shown as problems. The table of tasks has all.
const maxTaskProblems = 3

// problem is one thing that is wrong with an application. err is the text of the error behind it, and may be empty.
type problem struct{ what, err, remedy string }

// problemsOf lists what is wrong with an application: first what stops all of it, then parts of it, and last the dropped records.
func problemsOf(d app.Description) []problem {
	return slices.Concat(jobProblems(d), pauseProblems(d), workerProblems(d), taskProblems(d), hostProblems(d), actorProblems(d),
		retryProblems(d), dropProblems(d))
}

// showProblems is the beginning of `app describe`: each problem with its remedy, and why the application is slow. If there is neither,
// it says so.
func (s *shell) showProblems(d app.Description) error {
	var blocks []string
	for _, p := range problemsOf(d) {
		blocks = append(blocks, labelledLines([][2]string{{"problem", p.what}, {"error", p.err}, {"try", p.remedy}}))
	}
	isProblem := func(f app.Finding) bool { return f.Kind == "paused" || f.Kind == "failed" }
	slow := findingsListing(slices.DeleteFunc(slices.Clone(d.Findings), isProblem))
	if len(blocks) == 0 && len(slow.rows) == 0 {
		blocks = []string{"no problems found\n"}
	}
	for _, block := range blocks {
		if _, err := fmt.Fprintln(s.Stdout, block); err != nil {
			return err
		}
	}
	if len(slow.rows) == 0 {
		return nil
	}
	if err := s.show("table", slow); err != nil {
		return err
	}
	_, err := fmt.Fprintln(s.Stdout)
	return err
}

func jobProblems(d app.Description) []problem {
	switch {
	case d.Job == nil:
		return nil
	case d.State == app.Unknown:
		return []problem{{"the state of the job is unknown", oneLine(d.Job.Error), "look again in a moment, or start an instance"}}
	case d.State != app.Failed || d.Job.Instances > 0: // a blocked actor also makes the state failed, but a failed job has no instances
		return nil
	}
	what := "the job has failed"
	if d.Job.FailedMs != 0 {
		what += " at " + timeOf(d.Job.FailedMs)
	}
	return []problem{{what, oneLine(d.Job.Error), "fix the cause and start it again; if it is gone for good: millstream app forget " + d.Name}}
}

func pauseProblems(d app.Description) []problem {
	// An application that pauses by itself gives the reason as the error of its tasks.
	explained := slices.IndexFunc(d.Tasks, func(t app.TaskDetail) bool { return t.State == app.TaskPaused && t.Error != "" })
	pausedAndFailed := d.State == app.Failed && explained >= 0
	if d.State != app.Paused && !pausedAndFailed {
		return leaseProblems(d)
	}
	p := problem{what: "the application is paused", remedy: "millstream app resume " + d.Name}
	if explained >= 0 {
		p.err = oneLine(d.Tasks[explained].Error)
		p.remedy += "; if its inputs have grown, stop it and run: millstream app reset " + d.Name + " --execute"
	}
	return []problem{p}
}

// leaseProblems lists the paused tasks of an application that is not paused. A host pauses its tasks when it cannot renew its lease.
// They also look like this for a moment after a resume.
func leaseProblems(d app.Description) []problem {
	var paused []app.Task
	for _, t := range d.Tasks {
		if t.State == app.TaskPaused {
			paused = append(paused, t.Task)
		}
	}
	if len(paused) == 0 {
		return nil
	}
	if failureMayHidePause := d.Workers != nil && d.State == app.Failed; failureMayHidePause {
		return []problem{{
			what:   "paused by a user, or until the host has renewed its lease: " + taskNames(paused),
			remedy: "millstream app resume " + d.Name + ", or see: millstream cluster health",
		}}
	}
	p := problem{what: "paused, probably until the host has renewed its lease: " + taskNames(paused), remedy: "millstream cluster health"}
	if d.Job != nil {
		p.remedy = "read the log of the job's instance"
	}
	return []problem{p}
}

// workerProblems gives a remedy to each part of Workers.Problem, which is the only place where a node reports them.
func workerProblems(d app.Description) (all []problem) {
	w := d.Workers
	if w == nil {
		return nil
	}
	if w.Problem == "" && d.State == app.Waiting {
		return []problem{{what: "its tasks have not started yet", remedy: "look again in a moment"}}
	}
	for what := range strings.SplitSeq(w.Problem, "; ") {
		p := problem{what: what, remedy: "millstream app logs " + d.Name}
		switch {
		case what == "":
			continue
		case strings.Contains(what, "cannot run"):
			p.err = w.Error
			p.remedy = "fix the cause; for more: " + p.remedy
		case strings.Contains(what, "blocked"):
			p = blockedProblem(d, what)
		case strings.Contains(what, "no worker"):
			p.remedy = "start a worker of version " + w.Version + ", or of a new one; messages wait until then"
		case strings.Contains(what, "schema registry"):
			p.remedy = "millstream cluster health"
		}
		all = append(all, p)
	}
	return all
}

// actorProblems counts the blocked actors of an application in Go. One of workers has them in its own problem.
func actorProblems(d app.Description) []problem {
	var actors int64
	for _, t := range d.Tasks {
		actors += t.BlockedActors
	}
	if actors == 0 || d.Workers != nil {
		return nil
	}
	return []problem{blockedProblem(d, app.BlockedText(actors))}
}

func blockedProblem(d app.Description, what string) problem {
	p := problem{what: what}
	actorType := "TYPE"
	if w := d.Workers; w != nil && len(w.Failures) > 0 && w.Failures[0].Blocking { // blocking failures come first
		actorType = w.Failures[0].ActorType
		p.what += "; the details are at the end"
	}
	p.remedy = "start a fixed version, or see: millstream actor blocked " + d.Name + " " + actorType
	return p
}

// taskProblems lists the tasks that have failed or wait for a restart. Tasks with the same state and error are one problem.
func taskProblems(d app.Description) (all []problem) {
	var groups [][]app.Task
	for _, t := range d.Tasks {
		if t.State != app.TaskFailed && t.State != app.TaskRestarting {
			continue
		}
		at := slices.IndexFunc(groups, func(g []app.Task) bool { return g[0].State == t.State && whyOf(g[0]) == whyOf(t.Task) })
		if at < 0 {
			at = len(groups)
			groups = append(groups, nil)
		}
		groups[at] = append(groups[at], t.Task)
	}
	shown := min(len(groups), maxTaskProblems)
	for _, g := range groups[:shown] {
		all = append(all, stoppedTasks(d.Name, g))
	}
	if rest := slices.Concat(groups[shown:]...); len(rest) > 0 {
		all = append(all, problem{what: "other errors have stopped " + taskNames(rest), remedy: "millstream app tasks " + d.Name})
	}
	return all
}

// stoppedTasks describes tasks that have the same state and error.
func stoppedTasks(name string, tasks []app.Task) problem {
	first := tasks[0]
	p := problem{what: taskNames(tasks) + " failed", err: whyOf(first), remedy: "fix the cause; for more: millstream app logs " + name}
	if first.State == app.TaskRestarting {
		p.what = taskNames(tasks) + " crashed, and will restart"
	}
	if first.Topic != "" {
		at := app.TaskError{Topic: first.Topic, Partition: first.Partition, Offset: first.Offset}
		p.remedy = "fix the program, or skip the record: " + skipCommand(name, at)
	}
	return p
}

func taskNames(tasks []app.Task) string {
	var names []string
	for _, t := range tasks {
		names = append(names, t.Task)
	}
	if len(names) == 1 {
		return "task " + names[0]
	}
	return "tasks " + someTasks(names)
}

// hostProblems lists the hosts that have not responded, since their tasks may have problems that the description lacks.
func hostProblems(d app.Description) (all []problem) {
	for _, h := range d.Hosts {
		switch {
		case h.Error == "":
		case d.Job != nil:
			all = append(all, problem{fmt.Sprintf("instance %d does not report", h.Member), oneLine(h.Error), "look at its process and log"})
		default:
			all = append(all, problem{fmt.Sprintf("node %d does not report", h.Member), oneLine(h.Error), "millstream cluster health"})
		}
	}
	return all
}

// retryProblems reports the first task that retries a record. Its state stays running however long that takes.
func retryProblems(d app.Description) []problem {
	for _, t := range d.Tasks {
		at := slices.IndexFunc(t.LastErrors, func(e app.TaskError) bool { return isStillRetried(t, e) })
		if at < 0 || t.State != app.TaskRunning {
			continue
		}
		e := t.LastErrors[at]
		return []problem{{"task " + t.Task.Task + " retries a failed record", e.Record() + ": " + oneLine(e.Message),
			"fix the cause, or skip the record: " + skipCommand(d.Name, e)}}
	}
	return nil
}

// isStillRetried tells a retry that goes on from one that has succeeded: the task keeps the errors of both.
func isStillRetried(t app.TaskDetail, e app.TaskError) bool {
	return e.Outcome == app.OutcomeRetried && slices.ContainsFunc(t.Inputs, func(in app.Input) bool {
		return in.Topic == e.Topic && in.Partition == e.Partition && in.Committed <= e.Offset
	})
}

func skipCommand(name string, at app.TaskError) string {
	return "millstream app skip " + name + " " + at.Record() + " --execute"
}

func dropProblems(d app.Description) []problem {
	if d.Degraded.Records == 0 {
		return nil
	}
	p := problem{
		what:   fmt.Sprintf("degraded by dropped records: %s, at %s", oneLine(d.Degraded.String()), timeOf(d.Degraded.AtMs)),
		remedy: "fix the cause; this ends an hour after the last drop",
	}
	switch {
	case hasDeadLetters(d):
		p.remedy = "read the dead letters, by default with: millstream consume " + d.Name + "-dead-letter --output json"
	case d.Degraded.Reason == app.Late:
		p.remedy = "raise the grace period of the window, or see below which record has moved the watermark"
	}
	return []problem{p}
}

// hasDeadLetters also looks at the tasks' errors, because Degraded has only the reason of the last drop.
func hasDeadLetters(d app.Description) bool {
	isDeadLetter := func(e app.TaskError) bool { return e.Outcome == app.OutcomeDeadLetter }
	return strings.HasSuffix(d.Degraded.Reason, "dead-letter") ||
		slices.ContainsFunc(d.Tasks, func(t app.TaskDetail) bool { return slices.ContainsFunc(t.LastErrors, isDeadLetter) })
}

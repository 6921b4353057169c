package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
)

// What `app describe` shows at most; its JSON has everything.
const (
	maxErrorsShown = 20
	maxTasksNamed  = 6
)

// findingsListing says why an application is slow.
func findingsListing(findings []app.Finding) listing {
	l := listing{columns: []string{"slow", "tasks", "why", "try"}}
	for _, f := range findings {
		l.rows = append(l.rows, []string{f.Kind, orDash(someTasks(f.Tasks)), printable(f.Text), f.Hint})
	}
	return l
}

// someTasks names the first tasks, and counts the rest.
func someTasks(names []string) string {
	text := strings.Join(names[:min(len(names), maxTasksNamed)], ",")
	if more := len(names) - maxTasksNamed; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// loadListing shows how the tasks have spent their last half minute.
func loadListing(tasks []app.TaskDetail) listing {
	l := listing{columns: []string{"task", "records/s", "skew", "busy", "backpressure", "cause"}}
	for _, t := range tasks {
		if t.Load.WindowMs == 0 {
			continue
		}
		l.rows = append(l.rows, []string{
			t.Task.Task, fmt.Sprintf("%.1f", t.Load.Rate()), fmt.Sprintf("%.2f", t.Skew), fmt.Sprintf("%.0f%%", 100*t.Load.Busy),
			fmt.Sprintf("%.0f%%", 100*t.Load.Backpressure), orDash(printable(strings.TrimSpace(t.Load.Cause + " " + t.Load.Topic))),
		})
	}
	return l
}

// errorsListing shows the newest errors of all tasks.
func errorsListing(tasks []app.TaskDetail) listing {
	type ofTask struct {
		app.TaskError
		task string
	}
	var all []ofTask
	for _, t := range tasks {
		for _, e := range t.LastErrors {
			all = append(all, ofTask{e, t.Task.Task})
		}
	}
	slices.SortStableFunc(all, func(a, b ofTask) int { return cmp.Compare(b.AtMs, a.AtMs) })
	l := listing{columns: []string{"task", "time", "outcome", "count", "record", "operator", "last-error"}}
	for _, e := range all[:min(len(all), maxErrorsShown)] {
		l.rows = append(l.rows, []string{
			e.task, timeOf(e.AtMs), e.Outcome, strconv.FormatInt(e.Count, 10), orDash(e.Record()), orDash(printable(e.Operator)),
			printable(oneLine(e.Message)),
		})
	}
	return l
}

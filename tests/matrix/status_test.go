//go:build integration && linux

package matrix

// The status is all that an operator sees of a problem: `cluster health`, `app ls`, `connect ls` and SHOW QUERIES, and what the row's own
// clients are told. It is a list of lines, each with its source in front. A row's status is the lines that have its name, so that is
// empty while all is green.

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// statusCache spares the nodes a request for each row.
type statusCache struct {
	mu    sync.Mutex
	asked time.Time
	lines []string
}

// status returns the cluster's problems, as of a time after since.
func (w *world) status(since time.Time) []string {
	c := &w.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.asked.After(since) {
		c.asked = time.Now()
		c.lines = slices.Concat(w.health(), w.troubledApplications(), w.troubled("connect", "ls"), w.troubledQueries())
	}
	return c.lines
}

const unknownStatus = "unknown: "

func (w *world) health() (lines []string) {
	var health struct {
		Checks []struct{ Check, State, Says, Try string }
	}
	if err := w.admin.parse(&health, "cluster", "health"); err != nil {
		return []string{unknownStatus + err.Error()}
	}
	for _, c := range health.Checks {
		if c.State != "ok" || c.Check == "degraded" {
			lines = append(lines, oneLine(fmt.Sprintf("health: %s: %s %s", c.Check, c.Says, c.Try)))
		}
	}
	return lines
}

// troubled returns the objects of a listing that are not green.
func (w *world) troubled(words ...string) []string {
	var objects []json.RawMessage
	if err := w.admin.parse(&objects, words...); err != nil {
		return []string{unknownStatus + err.Error()}
	}
	return troubledAmong(words[0], objects)
}

var haltedApplication = regexp.MustCompile(`^app: \{"name":"(test[^"]*)","state":"(paused|failed)"`)

// troubledApplications also describes those that have halted, since the listing does not say why.
func (w *world) troubledApplications() []string {
	lines := w.troubled("app", "ls")
	for _, line := range lines {
		if found := haltedApplication.FindStringSubmatch(line); found != nil {
			out, _ := w.admin.run("", "app", "describe", found[1]) // it may have gone
			lines = append(lines, "described: "+oneLine(out.results+out.notes))
		}
	}
	return lines
}

func (w *world) troubledQueries() []string {
	var shown struct{ Queries []json.RawMessage }
	if err := w.admin.parse(&shown, "sql", "-e", "SHOW QUERIES"); err != nil {
		return []string{unknownStatus + err.Error()}
	}
	return troubledAmong("query", shown.Queries)
}

var (
	stateField   = regexp.MustCompile(`"state":"([^"]*)"`)
	problemField = regexp.MustCompile(`"(degraded|why|trace|reason|problem|warnings?|failing_since)":|"failed":[1-9]`)
	// These hold no problem, and may hold the name of another row's object.
	otherFields = regexp.MustCompile(`"queryString":"(\\.|[^"])*",|"usage":\{[^}]*\},?`)
)

func troubledAmong(kind string, objects []json.RawMessage) (lines []string) {
	for _, object := range objects {
		text := strings.NewReplacer(`\u003c`, "<", `\u003e`, ">").Replace(otherFields.ReplaceAllString(string(jsonOf(object)), ""))
		isStopped := slices.ContainsFunc(stateField.FindAllStringSubmatch(text, -1), func(state []string) bool {
			return !strings.EqualFold(state[1], "running") && state[1] != "done" // as a snapshot is
		})
		if isStopped || problemField.MatchString(text) {
			lines = append(lines, kind+": "+text)
		}
	}
	return lines
}

// awaitHealth waits until `cluster health` has a line that matches.
func (w *world) awaitHealth(pattern string) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.ctx, *patience)
	defer cancel()
	err := retry(ctx, func() error {
		if lines := w.health(); !slices.ContainsFunc(lines, regexp.MustCompile(pattern).MatchString) {
			return fmt.Errorf("health does not say %q, but %q", pattern, lines)
		}
		return nil
	})
	if err != nil {
		w.t.Error(err) // the cells are judged all the same
	}
}

// awaitHealthy waits until `cluster health` has nothing to say but of single rows.
func (w *world) awaitHealthy() error {
	ctx, cancel := context.WithTimeout(w.ctx, *patience)
	defer cancel()
	return retry(ctx, func() error {
		lines := slices.DeleteFunc(w.health(), func(line string) bool {
			return slices.ContainsFunc(w.cells, func(c *cell) bool { return c.isNamedIn(line) })
		})
		if len(lines) > 0 {
			return fmt.Errorf("the cluster is not healthy: %q", lines)
		}
		return nil
	})
}

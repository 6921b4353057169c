package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/stored"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// timersPendFor is how long after they were set the timers fire that must be pending in the archives.
const timersPendFor = 2 * time.Minute

// journalIDs are enough actors to have some in each partition.
var journalIDs = []string{"ada", "bob", "cy", "dee"}

// writeJournals starts the journals in Go and in Python, and leaves them running until ctx ends.
func writeJournals(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	if _, err := stored.RunJournal(ctx, m, func() error { return errors.New("this entry cannot be handled") }); err != nil {
		return err
	}
	python := filepath.Join(os.Getenv("CI_TOOLS"), "python", "newest", "bin", "python")
	worker := exec.CommandContext(ctx, python, "tests/stored/journal.py", m.GRPCAddr())
	worker.Env = append(os.Environ(), "PYTHONPATH=cluster/client/python/src")
	worker.Stderr = os.Stderr
	if err := worker.Start(); err != nil {
		return err
	}
	stopWorker = func() { _, _ = worker.Process.Kill(), worker.Wait() } // Wait reports the kill
	inGo, inPython := &stored.Journal{App: stored.GoJournal}, &stored.Journal{App: stored.PythonJournal}
	w.Journals = map[string]*stored.Journal{inGo.App: inGo, inPython.App: inPython}
	for _, j := range w.Journals {
		if err := fillJournal(ctx, m, j); err != nil {
			return err
		}
	}
	return stored.Await(ctx, func() (err error) {
		inPython.Failure, err = inPython.BlockingFailure(ctx, m)
		return err
	})
}

// stopWorker ends the Python worker, if there is one.
var stopWorker = func() {}

// fillJournal blocks one actor with two messages behind the failing one. The others get a line, a timer that fires at once, and one
// that is centuries away.
func fillJournal(ctx context.Context, m *cluster.Member, j *stored.Journal) error {
	far := call.Timer{Name: "far", DueMs: time.Date(2200, time.January, 1, 0, 0, 0, 0, time.UTC).UnixMilli()}
	j.Blocked, j.Behind = "stuck", []string{"second", "third"}
	j.Actors = map[string]stored.JournalActor{j.Blocked: {Lines: []string{"first"}}}
	for _, text := range append([]string{"first", stored.Poison}, j.Behind...) {
		if err := j.Send(ctx, m, j.Blocked, stored.Entry{Text: text}); err != nil {
			return err
		}
	}
	for _, id := range journalIDs {
		for _, e := range []stored.Entry{{Text: id}, {Text: far.Name, DueMs: far.DueMs}, {Text: "fired", DueMs: time.Now().UnixMilli()}} {
			if err := j.Send(ctx, m, id, e); err != nil {
				return err
			}
		}
		j.Actors[id] = stored.JournalActor{Lines: []string{id, "fired"}, Timers: []call.Timer{far}}
	}
	return stored.Await(ctx, func() error { return j.Compare(ctx, m) })
}

// setPendingTimers gives the actors that are not blocked a timer that is due soon after the archives are written.
func setPendingTimers(ctx context.Context, m *cluster.Member, w stored.Written) error {
	pending := call.Timer{Name: "pending", DueMs: time.Now().Add(timersPendFor).UnixMilli()}
	for _, j := range w.Journals {
		j.DueMs = pending.DueMs
		for _, id := range journalIDs {
			if err := j.Send(ctx, m, id, stored.Entry{Text: pending.Name, DueMs: pending.DueMs}); err != nil {
				return err
			}
			a := j.Actors[id]
			a.Timers = append([]call.Timer{pending}, a.Timers...)
			j.Actors[id] = a
		}
		if err := stored.Await(ctx, func() error { return j.Compare(ctx, m) }); err != nil {
			return err
		}
	}
	return nil
}

// checkTimersPending is called once the nodes are closed.
func checkTimersPending(w stored.Written) error {
	for _, j := range w.Journals {
		if time.Now().UnixMilli() >= j.DueMs {
			return fmt.Errorf("packing took over %s, so the timers of %s may have fired: write the archives again", timersPendFor, j.App)
		}
	}
	return nil
}

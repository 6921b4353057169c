package host

import (
	"context"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/task"
)

// PauseApp pauses or resumes the tasks of an application. Paused tasks process no records and run no punctuations. PauseApp
// returns when every task on this host has complied, or when ctx ends; the tasks then still comply after their current record.
// Everything processed before the pause is committed, and the state stores stay readable. A pause lasts as long as any host runs
// the application, also across crashes and moves of tasks. Error: fault.UnknownApp.
func (h *Host) PauseApp(ctx context.Context, who caller.Who, name string, paused bool) error {
	v, err := h.running(name)
	if err != nil {
		return err
	}
	defer h.pauses.Add(1)
	if v.shared {
		if err := wait(ctx, func(done func(error)) { h.c.Port.Pause(who, name, paused, h.by(ctx), done) }); err != nil {
			return err
		}
	}
	err = wait(ctx, func(done func(error)) { h.tell(v, setPaused{paused, done}) })
	if err == nil || ctx.Err() == nil {
		return err
	}
	return fault.New(fault.RequestTimedOut, "tasks %v of %q have not answered yet; they do when their record is done: %w",
		v.unsettled(paused), name, err)
}

// Pauses counts the calls of PauseApp that have ended, so that a cache of reports can tell that it is outdated.
func (h *Host) Pauses() uint64 { return h.pauses.Load() }

// unsettled lists the running tasks that have not paused or resumed yet.
func (v *view) unsettled(paused bool) (names []string) {
	for name, t := range v.each {
		if t.unsettled(paused) {
			names = append(names, name)
		}
	}
	return names
}

func (t *shown) unsettled(paused bool) bool {
	return t.alive && t.state == app.TaskRunning && t.paused != paused
}

// pause takes a user's request to pause or resume.
func (a *application) pause(p setPaused) {
	if a.blocked != nil && !p.paused {
		a.out.response = append(a.out.response, response{p.done, a.blocked})
		return
	}
	if !a.view.shared { // otherwise the table carries the pause
		a.setDesiredPause(p.paused)
	}
	a.waiters = append(a.waiters, p)
}

func (a *application) setDesiredPause(paused bool) {
	if a.paused != paused {
		a.log.Info("application told to pause or resume", "app", a.view.graph.App, "paused", paused)
	}
	a.paused = paused
}

// applyPause tells all tasks, including starting ones, to pause or resume when that changes. A host without a lease pauses its
// tasks and does not stop them: usually only the controller has changed, and the host keeps them.
func (a *application) applyPause() {
	paused, expired := a.paused || a.blocked != nil, !a.lease.Valid(a.now)
	a.view.paused.Store(paused)
	if a.tasksPaused == (paused || expired) {
		return
	}
	a.tasksPaused = !a.tasksPaused
	if expired && len(a.tasks) > 0 {
		a.log.Warn("tasks are paused until the lease of this host is renewed", "app", a.view.graph.App)
	}
	for _, name := range a.alive() {
		a.out.tell = append(a.out.tell, taskMessage{name, task.Pause{Paused: a.tasksPaused}})
	}
}

// settlePause responds to the waiting callers once all tasks have complied. A later request for the opposite also ends the wait.
func (a *application) settlePause() {
	if len(a.waiters) == 0 {
		return
	}
	settled := true
	for _, t := range a.tasks {
		settled = settled && !t.unsettled(a.tasksPaused)
	}
	var left []setPaused
	for _, w := range a.waiters {
		if settled || w.paused != a.paused {
			a.out.response = append(a.out.response, response{w.done, nil})
		} else {
			left = append(left, w)
		}
	}
	a.waiters = left
}

// changedInputs reports whether err says that the input partitions have changed and no longer match the application's state.
func changedInputs(err error) bool { return fault.CodeOf(err) == fault.InvalidRequest }

// block pauses an application whose input partitions have changed. Keys are now in other partitions than their state, so the
// results would be wrong. Neither Run nor the program ends, the state stores stay readable, and the application resumes by itself
// if the inputs match again.
func (a *application) block(why error) {
	isNew := a.blocked == nil || a.blocked.Error() != why.Error() // the inputs of a join grow one after the other
	if isNew {
		a.blocked = why
		a.view.blocked.Store(new(strings.ReplaceAll(why.Error(), "\n", "; ")))
	}
	for _, t := range a.tasks {
		t.last = a.blocked
		t.show()
	}
	if isNew {
		a.log.Error("application paused: the partitions of its inputs have been changed", "app", a.view.graph.App,
			"err", why, "hint", "stop it and reset it, or run it under another id")
	}
}

// unblock resumes a blocked application.
func (a *application) unblock() {
	was := a.blocked
	if was == nil {
		return
	}
	a.blocked = nil
	a.view.blocked.Store(nil)
	for _, t := range a.tasks {
		if t.last == was {
			t.last = nil
			t.show()
		}
	}
	a.log.Info("the inputs of an application fit again", "app", a.view.graph.App)
}

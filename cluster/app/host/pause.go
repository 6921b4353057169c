package host

import (
	"context"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/task"
)

// PauseApp has the tasks of an application take no more records and run no punctuations, or go on with that. It returns
// when every task here does so, or with the end of ctx: they do nevertheless, as soon as the record that they are at is done.
// What was processed before is committed, and the stores can be read. A pause lasts as long as anybody runs the
// application, also over crashes and moves of tasks. Error: fault.UnknownApp.
func (h *Host) PauseApp(ctx context.Context, who caller.Who, name string, paused bool) error {
	v, err := h.running(name)
	if err != nil {
		return err
	}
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

// unsettled names the tasks that run and have not paused, or resumed, as they should.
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

// pause takes the wish of somebody.
func (a *application) pause(p setPaused) {
	if a.blocked != nil && !p.paused {
		a.out.response = append(a.out.response, response{p.done, a.blocked})
		return
	}
	if !a.view.shared { // else the table has said it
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

// applyPause tells all tasks to take no records, or to go on, when that changes; also those that only begin. A host that is not heard
// rests and does not end its tasks: mostly only the controller has changed, and they stay its own.
func (a *application) applyPause() {
	paused, expired := a.paused || a.blocked != nil, !a.lease.Valid(a.now)
	a.view.paused.Store(paused)
	if a.tasksPaused == (paused || expired) {
		return
	}
	a.tasksPaused = !a.tasksPaused
	if expired && len(a.tasks) > 0 {
		a.log.Warn("tasks take no records until whoever places them hears this host", "app", a.view.graph.App)
	}
	for _, name := range a.alive() {
		a.out.tell = append(a.out.tell, taskMessage{name, task.Pause{Paused: a.tasksPaused}})
	}
}

// settlePause answers who waits, once all tasks are as they should be. A later wish for the opposite ends the wait too.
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

// changedInputs reports whether the partitions of what an application reads have been changed so that what it keeps does
// not fit them any more.
func changedInputs(err error) bool { return fault.CodeOf(err) == fault.InvalidRequest }

// block pauses an application whose inputs have changed: keys are in other partitions now than the rows that belong to
// them, so going on would count wrong. Neither its Run nor the program around it ends for that, its stores can be read,
// and it goes on by itself if the inputs fit again.
func (a *application) block(why error) {
	first := a.blocked == nil
	if first {
		a.blocked = why
	}
	for _, t := range a.tasks {
		t.last = a.blocked
		t.show()
	}
	if first {
		a.log.Error("application paused: the partitions of its inputs have been changed", "app", a.view.graph.App,
			"err", why, "hint", "stop it and reset it, or run it under another id")
	}
}

// unblock lets an application go on that was blocked.
func (a *application) unblock() {
	was := a.blocked
	if was == nil {
		return
	}
	a.blocked = nil
	for _, t := range a.tasks {
		if t.last == was {
			t.last = nil
			t.show()
		}
	}
	a.log.Info("the inputs of an application fit again", "app", a.view.graph.App)
}

package worker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Pause implements API.
func (w *Worker) Pause(ctx context.Context, who caller.Who, name string) error {
	return w.setTargetState(ctx, who, name, report.Paused, "pause connector")
}

// Resume implements API.
func (w *Worker) Resume(ctx context.Context, who caller.Who, name string) error {
	return w.setTargetState(ctx, who, name, report.Running, "resume connector")
}

// Stop implements API.
func (w *Worker) Stop(ctx context.Context, who caller.Who, name string) error {
	return w.setTargetState(ctx, who, name, report.Stopped, "stop connector")
}

func (w *Worker) setTargetState(ctx context.Context, who caller.Who, name string, target report.State, operation string) error {
	a, err := w.requester(who)
	if err != nil {
		return err
	}
	err = w.clientError(w.store(ctx, func(c *catalog) (*defined, error) {
		was, err := a.find(c, name)
		if err != nil {
			return nil, err
		}
		if err := was.changeable(); err != nil || was.Target == target {
			return nil, err
		}
		d := *was
		d.Target = target
		d.noteResumed(w.ports.Port.Table(), w.ports.Now())
		return &d, nil
	}))
	a.note(operation, name, "", err)
	return err
}

// Restart implements API. With OnlyFailed alone it does what Kafka Connect's users mean by it: failed tasks restart.
func (w *Worker) Restart(ctx context.Context, who caller.Who, name string, r report.Restart) (report.Status, error) {
	a, d, err := w.look(ctx, who, name)
	if err != nil {
		return report.Status{}, err
	}
	s := w.status(d, w.gather([]*defined{d}, false))
	var tasks []int
	for n, t := range s.Tasks {
		if d.Target == report.Running && (!r.OnlyFailed || t.State == report.Failed) {
			tasks, s.Tasks[n].State, s.Tasks[n].Trace = append(tasks, n), report.Restarting, ""
		}
	}
	if d.Target == report.Running && !r.OnlyFailed {
		s.Connector.State = report.Restarting
	}
	err = w.restart(d, tasks)
	a.note("restart connector", name, "", err)
	return s, err
}

// RestartTask implements API.
func (w *Worker) RestartTask(ctx context.Context, who caller.Who, name string, task int) error {
	a, d, err := w.look(ctx, who, name)
	if err != nil {
		return err
	}
	if task < 0 || task >= d.taskCount() {
		return noTask(name, task, d.taskCount())
	}
	err = w.restart(d, []int{task})
	a.note("restart connector", name, "task "+strconv.Itoa(task), err)
	return err
}

// restart sends a restart to the nodes that run the tasks. An unassigned task starts afresh anyway.
func (w *Worker) restart(d *defined, tasks []int) error {
	t, hosts := w.ports.Port.Table(), map[record.MemberID]bool{}
	for _, n := range tasks {
		if at, ok := connector.Placed(t, d.name, n); ok {
			hosts[at.Member] = true
		}
	}
	for _, a := range w.askNodes(slices.Collect(maps.Keys(hosts)), 2*briefTimeout, connector.Restart{Connector: d.name, Tasks: tasks}) {
		if a.err != nil {
			return w.clientError(fault.New(fault.Unreachable, "node %d has tasks of %s, and does not answer: %v", a.from, d.name, a.err).
				WithHint("ask again; if it is gone, they move by themselves"))
		}
	}
	return nil
}

// awaitTasksStopped waits until no node has a task of a paused or stopped connector.
func (w *Worker) awaitTasksStopped(ctx context.Context, name string) error {
	for next := w.ports.NextTable(); len(w.ports.Port.Table().App(placement.ConnectorApp(name)).Tasks) > 0; next = w.ports.NextTable() {
		select {
		case <-next:
		case <-ctx.Done():
			return fault.New(fault.RequestTimedOut, "the tasks of connector %s have not ended yet", name).WithHint("ask again")
		}
	}
	return nil
}

// Delete implements API. The connector is stopped first and its definition is dropped last, so a new connector of the same name
// never finds half of its state.
func (w *Worker) Delete(ctx context.Context, who caller.Who, name string, keepPositions bool) (report.Deleted, error) {
	a, err := w.requester(who)
	if err != nil {
		return report.Deleted{}, err
	}
	ofMirror := a.lastWarnings(context.WithoutCancel(ctx), name) // while its tasks still run
	// The deletion continues if the caller disconnects.
	ctx, cancel := w.request(context.WithoutCancel(ctx), 4*requestTime)
	defer cancel()
	var d defined
	var unrecorded []string
	err = w.store(ctx, func(c *catalog) (*defined, error) {
		was, err := a.find(c, name)
		if err != nil {
			return nil, err
		}
		d = *was
		if was.Deleting || was.readable() != nil {
			return nil, was.readable()
		}
		unrecorded = w.recordDeletion(ctx, name)
		d.Target, d.Deleting = report.Stopped, true
		return &d, nil
	})
	var deleted report.Deleted
	if err == nil {
		w.logLosses(name, ofMirror)
		deleted.Warnings, err = w.cleanUp(ctx, &d, keepPositions)
		deleted.Warnings = slices.Concat(deleted.Warnings, ofMirror, unrecorded)
	}
	if d.isMirror() {
		a.hideTopicsOf(&d, deleted.Warnings)
	}
	err = w.clientError(err)
	a.note("delete connector", name, "keep positions: "+strconv.FormatBool(keepPositions), err)
	return deleted, err
}

func (w *Worker) cleanUp(ctx context.Context, d *defined, keepPositions bool) (warnings []string, err error) {
	current := func() *defined {
		if is := w.catalog().byName[d.name]; is != nil && is.ID == d.ID {
			return is
		}
		return nil // a concurrent deletion has finished first
	}
	if err := w.awaitTasksStopped(ctx, d.name); err != nil || current() == nil {
		return nil, err
	}
	if d.isMirror() {
		left, needsOffsets := w.leftByMirror(ctx, d)
		warnings, keepPositions = left, keepPositions || needsOffsets
	}
	if !keepPositions {
		if err := w.forget(ctx, d); err != nil {
			warnings = append(warnings, err.Error())
			w.ports.Logger.Warn("connector deleted, but not what it has left on the other side", "connector", d.name, "err", err)
		}
		if current() == nil {
			return warnings, nil
		}
		if err := w.deletePositions(ctx, d); errors.Is(err, fault.NonEmptyGroup) {
			warnings = append(warnings, "its offsets stay, since others read in its group: "+err.Error())
		} else if err != nil {
			return nil, err
		}
	}
	for is := current(); is != nil; is = current() {
		drop := dropOf(definition.Definition{Kind: definitionKind, Name: is.name, Version: is.version})
		if err := w.ports.Define(ctx, append(w.leave(ctx, is, keepPositions), drop)); !errors.Is(err, fault.ConditionFailed) {
			return warnings, err
		}
	}
	return warnings, nil
}

package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// ErrClosed is what Run returns when the host was closed under it.
var ErrClosed = errors.New("the member was closed")

// Run hosts the tasks of a topology and blocks. It makes the topics that are missing, those that the topology names
// unless Config.OnlyKnownTopics is set. When ctx ends, the tasks finish what they have read, commit and stop; Run then
// returns nil. It returns the reason when a task stops by an error, after stopping the others, and ErrClosed when the host
// is closed. A panic in user code costs a life of its task only; a task that crashes too often is stopped, while the others
// go on, and Run returns the reasons when all of them are, or at the end. A second Run of the same application is refused
// while the first one lasts, and one inside a member while its group has members (fault.NonEmptyGroup).
//
// A bounded run (topology.Between) returns nil by itself at its end, an error that wraps that of ctx where that ends first, and the
// reason as soon as one task has crashed too often.
func (h *Host) Run(ctx context.Context, t *topology.Topology) error {
	v := newView(caller.Local(t.App()), t.Graph())
	v.self, v.shared, v.job = h.c.Self, h.c.Shared, h.c.Job
	defer v.revoke()
	if runs := h.c.Observer.Runs; runs != nil {
		defer runs(t.App())()
	}
	if err := h.checkNoGroupMembers(ctx, v.who, t.App()); err != nil && !over(ctx) {
		return err
	}
	stopSurveys, err := h.beginSurveys(v)
	if err != nil && h.closing() {
		return ErrClosed
	} else if err != nil {
		return err
	}
	defer stopSurveys()
	if err := h.ask(add{v}); err != nil {
		return err
	}
	defer h.startGlobals(v)()
	done, closed, s := ctx.Done(), h.closed, h.newSurveyor(v)
	for {
		select {
		case <-done:
			done, s.due = nil, nil
			h.tell(v, leave{})
		case <-closed:
			closed, s.due = nil, nil
			h.tell(v, leave{ErrClosed})
		case <-s.due:
			h.survey(ctx, v, s)
		case j := <-v.jobs:
			if f, ok := j.(finish); ok {
				h.shelf.Clear(t.App() + "/")
				f.err = first(f.err, v.unfinished(ctx))
				h.c.Logger.Info("application stopped", "app", t.App(), "err", f.err)
				return f.err
			}
			h.tell(v, j.do(ctx, h, v))
		}
	}
}

// job is work that waits for others. The goroutine of Run does it, and tells the application what came of it.
type job interface {
	do(ctx context.Context, h *Host, v *view) any
}

// prepare makes the topics that are missing, and looks how many partitions there are to read. The first one makes those
// that the topology names, too.
type prepare struct{ first bool }

type prepared struct {
	inputs map[string]int // by task, how many partitions it reads
	rows   []string       // tasks that have rows here; only the first one looks
	err    error
	over   bool // Run is to end, and err says nothing else
}

func (p prepare) do(ctx context.Context, h *Host, v *view) any {
	var err error
	if p.first {
		err = h.ensureTopics(ctx, v)
	}
	if err == nil {
		err = h.ensureInternal(ctx, v)
	}
	var rows []string
	if err == nil && p.first {
		rows, err = h.begin(ctx, v)
	}
	return prepared{inputs: h.inputs(v), rows: rows, err: err, over: err != nil && over(ctx)}
}

// begin clears away what earlier topologies have left, and finds the bounds of a run. It names the tasks with rows here that others
// have to know of.
func (h *Host) begin(ctx context.Context, v *view) ([]string, error) {
	h.abortOrphans(v)
	tasks, globals, err := h.rowsOf(v.graph.App)
	switch {
	case !v.shared: // who opens rows hears what is wrong with the folder
		tasks = nil
	case err != nil:
		return nil, err
	}
	h.wipeFormerGlobals(v.graph, globals)
	return tasks, h.beginRun(ctx, v)
}

// inputs names the tasks that an application has with the partitions that its topics have now, and how many partitions
// each of them reads.
func (h *Host) inputs(v *view) map[string]int {
	n := map[string]int{}
	for _, id := range task.IDs(v.graph, h.partitions) {
		for _, topic := range v.graph.Subs[id.Sub].SourceTopics() {
			if int(id.Partition) < h.partitions(topic) {
				n[taskPart(id)]++
			}
		}
	}
	return n
}

// finish has Run return.
type finish struct{ err error }

func (finish) do(context.Context, *Host, *view) any { return nil }

// over reports whether ctx has ended, or ends in this moment: requests that carry its deadline may see that
// first.
func over(ctx context.Context) bool {
	end, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(end)
}

// wait asks for something that is answered by an error alone.
func wait(ctx context.Context, ask func(done func(error))) error {
	refused, err := caller.Await(ctx, ask)
	return first(err, refused)
}

// first is the first of errs that is one.
func first(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// each joins the errors of many, behind what was asked for.
func each(names []string, errs []error, verb string) error {
	var all []error
	for i, err := range errs {
		if err != nil {
			all = append(all, fmt.Errorf("%s %s: %w", verb, names[i], err))
		}
	}
	return errors.Join(all...)
}

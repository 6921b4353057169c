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

// ErrClosed is returned by Run when the host has been closed.
var ErrClosed = errors.New("the node was closed")

// Run hosts the tasks of a topology and blocks. It creates missing internal topics, and the topics that the topology names unless
// Config.OnlyKnownTopics is set. When ctx ends, the tasks finish the records that they have read, commit and stop, and Run
// returns nil. If a task fails with an error, Run stops the other tasks and returns the error. It returns ErrClosed when the host
// is closed. A panic in user code only restarts its task. A task that crashes too often is stopped while the others continue, and
// Run returns the reasons when all tasks have stopped, or at its end. Run is rejected while another Run of the same application
// lasts, and inside a node also while the application's consumer group has members (fault.NonEmptyGroup).
//
// A bounded run (topology.Between) returns nil when it is complete. It returns an error that wraps that of ctx if ctx ends first,
// and the reason as soon as one task has crashed too often.
func (h *Host) Run(ctx context.Context, t *topology.Topology) error {
	v := newView(caller.Local(t.App()), t.Graph())
	v.self, v.shared, v.job = h.c.Self, h.c.Shared, h.c.Job
	v.ctx = WithGapWatch(WithTopicIDs(WithConfirm(v.ctx, confirmOf(ctx)), topicIDsOf(ctx)), gapWatchOf(ctx))
	v.ctx = WithLabel(v.ctx, labelOf(ctx))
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

// job is blocking work. Run's goroutine does it, and sends the result to the application's core.
type job interface {
	do(ctx context.Context, h *Host, v *view) any
}

// prepare creates missing internal topics and counts the input partitions. The first prepare also creates the topics that the
// topology names.
type prepare struct{ first bool }

type prepared struct {
	inputs map[string]int // by task, how many partitions it reads
	rows   []string       // tasks with local state; only from the first prepare
	err    error
	over   bool // Run must end, and err only reflects that
}

func (p prepare) do(ctx context.Context, h *Host, v *view) any {
	var err error
	if p.first {
		err = h.ensureTopics(ctx, v)
	}
	if err == nil {
		err = h.ensureInternal(ctx, v)
	}
	if err == nil && p.first {
		err = h.findChangedOffsets(ctx, v)
	}
	var rows []string
	if err == nil && p.first {
		rows, err = h.begin(ctx, v)
	}
	return prepared{inputs: h.inputs(v), rows: rows, err: err, over: err != nil && over(ctx)}
}

// begin cleans up after earlier topologies, and finds the bounds of a bounded run. It returns the tasks with local state that the
// controller should know of.
func (h *Host) begin(ctx context.Context, v *view) ([]string, error) {
	h.abortOrphans(v)
	tasks, globals, err := h.rowsOf(v.graph.App)
	switch {
	case !v.shared: // opening a state store will report the error
		tasks = nil
	case err != nil:
		return nil, err
	}
	h.wipeFormerGlobals(v.graph, globals)
	return tasks, h.beginRun(ctx, v)
}

// inputs returns an application's tasks for the current partitions of its topics, with the number of partitions that each task
// reads.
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

// finish makes Run return.
type finish struct{ err error }

func (finish) do(context.Context, *Host, *view) any { return nil }

// over reports whether ctx has ended or its deadline has just passed. Requests that carry the deadline may notice it before ctx
// does.
func over(ctx context.Context) bool {
	end, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(end)
}

// wait makes a request whose response is only an error, and blocks for it.
func wait(ctx context.Context, ask func(done func(error))) error {
	refused, err := caller.Await(ctx, ask)
	return first(err, refused)
}

// first returns the first non-nil error.
func first(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// each joins the errors of a batch request, each prefixed with its operation and name.
func each(names []string, errs []error, verb string) error {
	var all []error
	for i, err := range errs {
		if err != nil {
			all = append(all, fmt.Errorf("%s %s: %w", verb, names[i], err))
		}
	}
	return errors.Join(all...)
}

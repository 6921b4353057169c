package worker

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// How long a flush waits for a connector that does not run. The second covers a move to another node.
const (
	flushRetryingTime = 15 * time.Second
	flushStartingTime = time.Minute
)

// flushWait is one flush's wait for one task.
type flushWait struct {
	connector        string
	task, tasks      int
	barrier, request uint64    // zero until the task's node has taken the request
	ranAt            time.Time // when the wait began, or the connector was last seen to run without an error
}

// Flush implements capturestate.Port. It polls the tasks' nodes, so a task may restart or move meanwhile.
func (worker CaptureState) Flush(ctx context.Context, topics []string) error {
	w := worker()
	if w == nil {
		return fault.New(fault.Unreachable, "the connectors of this node do not run").WithHint("try again, or ask another node")
	}
	if err := w.ports.CatchUp(ctx); err != nil {
		return err
	}
	defer w.captures.version.Add(1)
	waits := w.flushWaits(ctx, topics)
	policy := backoff.Policy{Min: 2 * time.Millisecond, Max: 20 * time.Millisecond}
	for attempt := 0; ; attempt++ {
		var open []flushWait
		for _, f := range waits {
			d := w.catalog().byName[f.connector]
			if d == nil {
				return fault.New(fault.ResourceNotFound, "connector %s was deleted during the flush", f.connector)
			}
			if d.Tasks != f.tasks { // its tables are divided anew
				return worker.Flush(ctx, topics)
			}
			if done, err := f.step(w.ports.Now(), w.captureTask(d, f.task, f.barrier == 0)); err != nil {
				return err
			} else if !done {
				open = append(open, f)
			}
		}
		if waits = open; len(waits) == 0 {
			return ctx.Err() // the listing may have been cut short
		}
		if err := policy.Wait(ctx, attempt); err != nil {
			return fault.New(fault.RequestTimedOut, "connector %s has not caught up with its database: %w", waits[0].connector, err)
		} else if w.ctx.Err() != nil {
			return errClosed
		}
	}
}

// flushWaits selects the connectors. A topic that none is known to write may be that of a new table.
func (w *Worker) flushWaits(ctx context.Context, topics []string) (waits []flushWait) {
	l := w.captureListing(ctx, topics, func(d *defined) bool { return w.capturesChanges(d) || capturestate.Flushes(d.Plugin) })
	for _, s := range w.sourceWatches() {
		state := s.state.Load()
		if !capturestate.Flushes(s.Plugin) && (state.capture.silent || !w.capturesChanges(s.defined)) {
			continue
		}
		prefix := cmp.Or(s.Config["topic.prefix"], s.Config["database"])
		if w.capturesChanges(s.defined) {
			prefix += "."
		}
		writes := func(topic string) bool { return state.topics[topic] }
		mayWrite := func(topic string) bool {
			return prefix != "" && strings.HasPrefix(topic, prefix) && w.mayWrite(s.defined, topic) &&
				!slices.ContainsFunc(l.states, func(other *sourceState) bool { return other.topics[topic] })
		}
		if slices.ContainsFunc(topics, writes) || s.Target == report.Running && (topics == nil || slices.ContainsFunc(topics, mayWrite)) {
			for n := range s.Tasks {
				waits = append(waits, flushWait{connector: s.name, task: n, tasks: s.Tasks, ranAt: w.ports.Now()})
			}
		}
	}
	return waits
}

// step takes the task's status. While barrier is zero, that must be the response to a flush request. Errors leave out the connector's
// own error, which only its owner may see.
func (f *flushWait) step(now time.Time, t captureTask) (done bool, err error) {
	if f.barrier == 0 {
		f.barrier, f.request = t.Barrier, t.Requested
	} else if t.Barrier != f.barrier { // the task has moved
		f.barrier = 0
	}
	switch idle := now.Sub(f.ranAt); {
	case t.outdated:
		return false, fault.New(fault.UnsupportedVersion, "connector %s runs on a node whose release cannot flush it", f.connector).
			WithHint("upgrade all nodes")
	case f.barrier != 0 && t.Checkpoint != nil && t.Checkpoint.Flushed >= f.request:
		return true, nil
	case t.state == capturestate.Running:
		f.ranAt = now
	case t.state == capturestate.Retrying && idle < flushRetryingTime, t.state == capturestate.Starting && idle < flushStartingTime:
	default:
		return false, fault.New(fault.InvalidRequest, "connector %s delivers no changes: its state is %s", f.connector, t.state).
			WithHint("see `millstream connect describe %s`", f.connector)
	}
	return false, nil
}

package topologytest

import (
	"maps"

	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// Clocks returns the stream time of every task, and the record that last advanced it, by task name: "app/0_2" is partition 2 of
// sub-topology 0.
func (d *Driver) Clocks() map[string]plan.Clock {
	d.settle()
	clocks := map[string]plan.Clock{}
	for _, r := range d.tasks {
		clocks[r.id.String()] = r.core.Clock()
	}
	return clocks
}

// Passed counts the records that were skipped or late since the driver started, over all tasks, by operator and reason:
// "countWindowed-2: late", "count-3: null key", "source-0: decode error, skip". A retried record counts again.
func (d *Driver) Passed() map[string]int {
	d.settle()
	return maps.Clone(d.passed)
}

// Unmatched counts the records that have found no match in a join since the driver started, by operator.
func (d *Driver) Unmatched() map[string]int {
	d.settle()
	return maps.Clone(d.unmatched)
}

// watcher counts skipped and late records for the driver, and forwards all events.
type watcher struct {
	task.Observer
	passed, unmatched map[string]int
}

func (d *Driver) watch(next task.Observer) task.Observer {
	if next == nil {
		next = task.Nobody{}
	}
	return watcher{next, d.passed, d.unmatched}
}

// Late implements task.Observer.
func (w watcher) Late(id task.ID, n *plan.Node) {
	w.passed[n.Name+": late"]++
	w.Observer.Late(id, n)
}

// Skipped implements task.Observer.
func (w watcher) Skipped(id task.ID, n *plan.Node, why string) {
	w.passed[n.Name+": "+why]++
	w.Observer.Skipped(id, n, why)
}

// Refused implements task.Observer.
func (w watcher) Refused(e *plan.RecordError, d plan.Decision) {
	if why := e.Passed(d); why != "" {
		w.passed[e.Node.Name+": "+why]++
	}
	w.Observer.Refused(e, d)
}

// Clocked implements task.ClockObserver.
func (w watcher) Clocked(id task.ID, c plan.Clock) {
	if o, ok := w.Observer.(task.ClockObserver); ok {
		o.Clocked(id, c)
	}
}

// Unmatched implements task.JoinObserver.
func (w watcher) Unmatched(_ task.ID, n *plan.Node) { w.unmatched[n.Name]++ }

// Misplaced implements task.JoinObserver. The driver puts every key into the partition of its hash.
func (watcher) Misplaced(task.ID, *plan.Node, bool) {}

package worker

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
)

// Tally holds a connector's counters on this node.
type Tally struct {
	Name, Type, Plugin string
	Group              string // of a sink
	Target             report.State
	Tasks              int                // on all nodes
	Here               []report.TaskState // the tasks on this node, by number
	// Records are those that a source has written, or a sink has read, by topic. They stay when a task leaves.
	Records map[string]int64
}

// Tallies returns the counters of all connectors, ordered by name. It does not block, and checks no permission. It is not a
// method, because the methods of Worker are public API.
func Tallies(w *Worker) []Tally {
	var all []Tally
	now := w.ports.Now()
	for _, d := range w.catalog().sorted() {
		t := Tally{Name: d.name, Type: d.kind(), Plugin: d.Plugin, Target: d.Target, Tasks: d.Tasks, Records: w.statusBoard.records(d)}
		if d.Way == waySink {
			t.Group = runner.Group(d.name)
		}
		tasks := w.statusBoard.tasks(now, d, false)
		for _, n := range slices.Sorted(maps.Keys(tasks)) {
			if is := tasks[n]; is.Placed || d.Way == wayWebhook && is.Degraded.Records > 0 {
				is.ID = n
				t.Here = append(t.Here, is.TaskState)
			}
		}
		all = append(all, t)
	}
	return all
}

// records sums the records that a connector's tasks have read or written on this node, by topic.
func (b *statusBoard) records(d *defined) map[string]int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	sum := map[string]int64{}
	for _, s := range b.slots[d.name] {
		if s.id == d.ID {
			s.progress.AddRecords(sum, d.Way == waySink)
		}
	}
	return sum
}

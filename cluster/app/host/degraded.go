package host

import (
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

var _ task.DropObserver = taskObserver{}

// Dropped implements task.DropObserver.
func (o taskObserver) Dropped(_ task.ID, total task.Drops) { o.attempt.drops.Store(&total) }

// dropped returns the task's count of dropped records. That of the last attempt stands until the next one has read its offsets, and
// afterwards if it is the same, since only it has the cause.
func (t *shown) dropped() task.Drops {
	if t.attempt == nil {
		return t.drops
	}
	current := t.attempt.drops.Load()
	if current == nil || current.Cause == "" && current.Note() == t.drops.Note() {
		return t.drops
	}
	return *current
}

// degraded sums the counts of the tasks on this host. A task takes its count along when it moves.
func (v *view) degraded(now time.Time) app.Degraded {
	var sum task.Drops
	for name, t := range v.each {
		if v.elsewhere(name) == 0 {
			sum = sum.Plus(now, t.dropped())
		}
	}
	if sum.Records == 0 {
		return app.Degraded{}
	}
	return app.NewDegraded(time.UnixMilli(sum.AtMs), sum.Records, sum.Reason, sum.Detail())
}

// count notes a record that n has dropped.
func (o taskObserver) count(n *plan.Node, why string) { o.passed.records[passedBy{n, why}]++ }

var _ task.JoinObserver = taskObserver{}

// Unmatched implements task.JoinObserver.
func (o taskObserver) Unmatched(task.ID, *plan.Node) { o.passed.joins.unmatched++ }

// Misplaced implements task.JoinObserver.
func (o taskObserver) Misplaced(task.ID, *plan.Node, bool) { o.passed.joins.misplaced++ }

// joinCounts is what the joins of a task have missed.
type joinCounts struct{ unmatched, misplaced int64 }

func (a joinCounts) plus(b joinCounts) joinCounts {
	return joinCounts{a.unmatched + b.unmatched, a.misplaced + b.misplaced}
}

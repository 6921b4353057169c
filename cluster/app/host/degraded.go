package host

import (
	"fmt"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// The reasons for the degraded state that do not come from an operator.
const (
	whyMisplaced = "table key in the wrong partition"
	whyDeleted   = "input deleted before it was read"
	whyLost      = "input lost after it was read"
)

// degrade adds to the records that the application has recently dropped on this node. The count belongs to the view, so that it
// survives a task's move.
func (o taskObserver) degrade(records int64, reason, detail string) {
	now := o.h.c.Now()
	more := app.NewDegraded(now, records, reason, detail)
	for {
		before := o.view.degraded.Load()
		if o.view.degraded.CompareAndSwap(before, new(before.AsOf(now).Plus(more))) {
			return
		}
	}
}

// count notes a record that n has dropped. cause may be nil.
func (o taskObserver) count(n *plan.Node, why string, cause *plan.RecordError) {
	p := o.passed
	if p.records[passedBy{n, why}]++; !plan.SkipsByDesign(why) {
		p.dropped++
		p.last, p.cause = passedBy{n, why}, cause
	}
}

// reportDropped publishes what count has gathered.
func (o taskObserver) reportDropped() {
	p := o.passed
	if p.dropped == 0 {
		return
	}
	detail := fmt.Sprintf("task %s at %s", o.task, p.last.node.Place())
	if e := p.cause; e != nil {
		detail = fmt.Sprintf("%s/%d@%d: %v", e.Topic, e.Partition, e.Offset, e.Err)
	} else if p.last.why == whyMisplaced {
		detail = fmt.Sprintf("the producer of topic %s has another partitioner than the join: repartition the table", p.last.node.Topic)
	}
	o.degrade(p.dropped, p.last.why, detail)
	p.dropped, p.cause = 0, nil
}

var _ task.JoinObserver = taskObserver{}

// Unmatched implements task.JoinObserver.
func (o taskObserver) Unmatched(task.ID, *plan.Node) { o.passed.joins.unmatched++ }

// Misplaced implements task.JoinObserver.
func (o taskObserver) Misplaced(_ task.ID, source *plan.Node, harmless bool) {
	p := o.passed
	if p.joins.misplaced++; !harmless {
		p.dropped++
		p.last, p.cause = passedBy{source, whyMisplaced}, nil
	}
}

// joinCounts is what the joins of a task have missed.
type joinCounts struct{ unmatched, misplaced int64 }

func (a joinCounts) plus(b joinCounts) joinCounts {
	return joinCounts{a.unmatched + b.unmatched, a.misplaced + b.misplaced}
}

package topology

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// commitHook is a function given to BeforeCommit.
type commitHook struct {
	node *plan.Node
	call func() error
}

// BeforeCommit calls f before each commit, upstream processors first. What f forwards and stores belongs to that commit, so a
// processor can hold results back in memory and emit only the last of each key. Call it in Init. If f or an operator after it fails,
// the task stops without that commit.
func (c *ProcessorContext[K, V]) BeforeCommit(f func() error) {
	c.in.commitHooks = append(c.in.commitHooks, commitHook{c.node, f})
	slices.SortStableFunc(c.in.commitHooks, func(a, b commitHook) int { return a.node.ID - b.node.ID })
}

// Partition is the input partition of the task.
func (c *ProcessorContext[K, V]) Partition() record.Partition { return c.in.rt.Partition() }

// BeforeCommit implements plan.Buffering.
func (in *instance) BeforeCommit() error {
	if len(in.commitHooks) == 0 {
		return nil
	}
	if err := in.followRollback(); err != nil {
		return err
	}
	for _, h := range in.commitHooks {
		err := h.call()
		if in.failed != nil {
			return in.failed
		}
		if err != nil {
			return &RecordError{Stage: StageProcess, Node: h.node, Task: in.rt.Task(), Err: err}
		}
	}
	return nil
}

var _ plan.Buffering = (*instance)(nil)

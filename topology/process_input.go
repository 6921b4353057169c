package topology

import "github.com/millstream-io/millstream/proto/record"

// inputRuntime is the part of a task's plan.Runtime that concerns its inputs.
type inputRuntime interface {
	Input() *record.Record
	InputHasAppendTime() bool
	Continue(next func() (more bool, err error))
	Barrier() (passed func() bool)
}

// Input returns the record that the task has read, before any decoding. It is read-only, and valid until Process returns.
//
// Unstable: it is for SQL.
func (c *ProcessorContext[K, V]) Input() *record.Record { return c.in.rt.(inputRuntime).Input() }

// InputHasAppendTime reports whether the broker has set the timestamp of Input, under message.timestamp.type=LogAppendTime.
//
// Unstable: it is for SQL.
func (c *ProcessorContext[K, V]) InputHasAppendTime() bool {
	return c.in.rt.(inputRuntime).InputHasAppendTime()
}

// Continue is for a record whose work does not fit into memory. After Process, the task calls next until that has no more to do, and
// may commit in between. Only then does it pass the record's offset, so after a restart the record is processed again, on top of the
// committed parts. An error of next stops the task. If an operator after it asks for a retry, that part is undone and repeated.
//
// Unstable: it is for SQL.
func (c *ProcessorContext[K, V]) Continue(next func() (more bool, err error)) {
	in := c.in
	in.rt.(inputRuntime).Continue(func() (bool, error) {
		if err := in.followRollback(); err != nil {
			return false, err
		}
		in.within = true
		more, err := next()
		if in.failed != nil {
			return false, in.failed
		}
		if err != nil {
			return false, &RecordError{Stage: StageProcess, Node: c.node, Task: in.rt.Task(), Err: err}
		}
		in.within = false
		return more, nil
	})
}

// Barrier returns a function to poll from a schedule. That reports whether the task has received the results of all records that the
// application's sources have now, in any partition.
//
// Unstable: it is for SQL.
func (c *ProcessorContext[K, V]) Barrier() (passed func() bool) {
	return c.in.rt.(inputRuntime).Barrier()
}

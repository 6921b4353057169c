package task

import (
	"cmp"

	"github.com/millstream-io/millstream/proto/record"
)

// continuation does a bounded part of the work that a record has left. See topology.ProcessorContext.Continue.
type continuation = func() (more bool, err error)

// Input returns the record that is being processed.
func (r runtimeOf) Input() *record.Record { return r.c.raw }

// InputHasAppendTime reports whether the broker has set the timestamp of Input.
func (r runtimeOf) InputHasAppendTime() bool {
	in := r.c.current
	return in != nil && in.batch != nil && in.batch.LogAppendTime()
}

// Continue keeps the current input at its record until next has no more to do.
func (r runtimeOf) Continue(next continuation) {
	in := r.c.current
	must(in != nil, "task %s has no record to continue", r.c.cfg.ID)
	in.continuations = append(in.continuations, next)
}

// continueRecord runs one part, within the limit of a record. No policy may skip it, since earlier parts may be committed.
func (c *Core) continueRecord(in *inputPartition) error {
	l := &c.stores.limit
	l.left, l.counting, l.err = l.most, l.most > 0, nil
	more, err := in.continuations[0]()
	l.counting = false
	if err = c.undone(cmp.Or(l.err, err)); err == nil && !more {
		in.continuations = in.continuations[1:]
	}
	return err
}

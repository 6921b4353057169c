package task

import (
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// recordLimit bounds what one input record may write to topics and stores: all of it is in memory until the record is done.
type recordLimit struct {
	most     int // 0: any amount
	left     int // of the record that is being processed
	counting bool
	inst     interface{ InTimers() bool }
	err      error // the record has exceeded it
}

// spend counts written bytes. The output of timers is not charged to the record.
func (l *recordLimit) spend(bytes int) error {
	l.left -= bytes
	if l.left >= 0 || !l.counting || l.inst.InTimers() {
		return nil
	}
	l.err = fault.New(fault.RecordTooLarge, "the record would write more than %d MiB to topics and stores", l.most>>20).
		WithHint("make its results smaller or fewer")
	return l.err
}

// processRecord runs the operators on the next record of an input. One that exceeds the limit has no effect, and goes to the
// error policy of its source.
func (c *Core) processRecord(in *inputPartition) error {
	if len(in.continuations) > 0 {
		return c.continueRecord(in)
	}
	l := &c.stores.limit
	l.left, l.counting, l.err = l.most, l.most > 0, nil
	err := in.chain.Process(&in.head)
	l.counting = false
	if err != nil || l.err != nil {
		in.continuations = nil
	}
	if l.err == nil {
		return c.undone(err)
	}
	if err := c.undone(l.err); err != l.err { //nolint:errorlint // any other is an error of undoing
		return err
	}
	if inst, ok := l.inst.(interface{ RolledBack() }); ok {
		inst.RolledBack()
	}
	c.begin()
	return c.undone(runtimeOf{c}.Refuse(plan.StageProcess, in.source, l.err))
}

package batch

import (
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// storedPosition is the task's position in its mailbox as the system store has it. It outlasts the committed offset, which can expire.
type storedPosition struct {
	atStart  record.Offset
	outdated bool // a message has come since it was written; commit markers alone need no write
}

func (o *operator) loadPosition() error {
	row, ok, err := o.system.Get(mailbox.PositionKey())
	if ok {
		o.position.atStart, err = mailbox.DecodePosition(row)
	}
	return err
}

// Position is the stored position when the task attempt began, or 0.
func (o *operator) Position() record.Offset { return o.position.atStart }

// KeepPosition precedes every snapshot.
func (o *operator) KeepPosition(next record.Offset) error {
	if !o.position.outdated {
		return nil
	}
	o.position.outdated = false
	o.row = mailbox.AppendPosition(o.row[:0], next)
	return o.system.Put(mailbox.PositionKey(), o.row)
}

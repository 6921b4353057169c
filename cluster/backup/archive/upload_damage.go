package archive

// An upload that goes on past damage leaves a hole: with damage in the offsets 40 to 49 of 0 to 99, the log has the segments [0, 40) and
// [50, 100), and between them one that is Lost. A hole can swallow a transaction's marker. So a restore treats it like an unreadable
// object, and leaves out the transactions that were open before it (see restore_survey.go).

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// sourceDamage is damage in the partition, as opposed to a failure of the location.
type sourceDamage struct {
	error
	end record.Offset // of the offsets that cannot be read
}

func (d *sourceDamage) Unwrap() error { return d.error }

// asSourceDamage classifies the error of a read from tiered storage.
func asSourceDamage(err error, end record.Offset) error {
	if unreadable(err) {
		return &sourceDamage{err, end}
	}
	return err
}

// locateDamage classifies the error of a read of the local log that began at an offset.
func (u *Upload) locateDamage(ctx context.Context, cause error, from record.Offset) error {
	if !u.SkipDamage || !errors.Is(cause, fault.CorruptRecord) {
		return cause
	}
	v := u.Cut.View
	index, err := u.Logs.Seek(v.Replica, from)
	found := errors.Is(err, fault.CorruptRecord)
	for ; err == nil && index <= v.LastIndex(); index++ {
		switch entries, err := u.Logs.Entries(v.Replica, index, index+1, readBytes, nil); {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, fault.CorruptRecord):
			found = true
		case err != nil:
			return err
		case found && entries[0].Type == state.EntryRecords:
			if b, _, err := record.Next(entries[0].Payload()); err == nil && b.BaseOffset() > from {
				return &sourceDamage{cause, b.BaseOffset()}
			}
		default:
			index = entries[0].Through()
		}
	}
	if !found { // it has been repaired meanwhile
		return cause
	}
	return &sourceDamage{cause, v.HighWatermark}
}

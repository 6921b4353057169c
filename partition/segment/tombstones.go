package segment

import (
	"errors"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// TombstonesFrom returns the offset from which the log still has every relevant tombstone. A consumer that has read only up to a
// lower offset may hold keys whose tombstones are gone. It blocks on the disk, unless Tombstones is 0. Errors: those of the
// store.
func (v *View) TombstonesFrom(store state.LogStore) (record.Offset, error) {
	if v.Tombstones == 0 {
		return v.Earliest(), nil
	}
	entries, err := store.Entries(v.Replica, v.Tombstones, v.Tombstones+1, 1, nil)
	if errors.Is(err, fault.OffsetOutOfRange) { // the log begins after it
		return v.LogStart, nil
	}
	if err := v.loaded(v.Tombstones, len(entries), err); err != nil {
		return 0, err
	}
	return entries[0].Next(), nil
}

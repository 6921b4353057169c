package segment

import (
	"errors"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// SeekFirst returns the index at which a log that begins at first may be cut to keep the offsets from o on: that of the entry that holds
// o, or the one behind the log. It blocks on the disk, and has the errors of the store.
//
// Seek alone may stop at an earlier entry without offsets. No log may begin with that: a replica that gets an empty entry or a change of
// membership takes its offset from the entry before it.
func SeekFirst(store state.LogStore, id record.ReplicaID, first uint64, o record.Offset) (uint64, error) {
	index, err := store.Seek(id, o)
	for err == nil && index > first {
		switch entries, err := store.Entries(id, index, index+1, 1, nil); {
		case errors.Is(err, fault.OffsetOutOfRange): // behind the log
			return index, nil
		case errors.Is(err, fault.CorruptRecord): // damage must not stop retention, which removes it in the end
			return index, nil
		case err != nil, entries[0].Last >= o:
			return index, err
		default:
			index = entries[0].Through() + 1
		}
	}
	return index, err
}

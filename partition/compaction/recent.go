package compaction

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// recentBytes is the overhead of one list of offsets, including the growth of the list of all lists.
const recentBytes = 48

// Leave makes the pass keep the newest n records of each key, including tombstones, instead of one. Call it before the first Add.
// With n > 1 a key takes 8 bytes for each record, so fewer keys fit, and the driver must call TurnBack.
func (b *Builder) Leave(n int) {
	if n > 1 {
		b.leave, b.keys = n, newKeyMap(max(1, b.keys.most*BytesPerKey/(BytesPerKey+recentBytes+8*n)))
	}
}

// TurnBack ends the reading of dirty entries, and reports whether the clean entries must be passed to Recall: they may hold some
// of the newest records of a key that was written.
func (b *Builder) TurnBack() bool {
	return b.cleaned > 0 && slices.ContainsFunc(b.recent, func(r []record.Offset) bool { return len(r) < b.leave })
}

// Recall scans a clean entry, at most once; it ignores other entries. Omitting an entry is safe: more records are kept then.
// Error: fault.CorruptRecord for a payload that is not a sequence of batches.
func (b *Builder) Recall(e state.Entry) error {
	if e.Type != state.EntryRecords || e.Through() > b.cleaned {
		return nil
	}
	for rest := e.Payload(); len(rest) > 0; {
		var batch record.Batch
		var err error
		if batch, rest, err = record.Next(rest); err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
		if batch.Control() || !b.read(batch) {
			continue
		}
		for _, k := range b.batch {
			if list, known := b.keys.newest(k.hash); known {
				b.recent[list] = among(b.recent[list], k.offset, b.leave)
			}
		}
	}
	return nil
}

// put notes a record of a dirty entry, and returns false where there is no room for its key.
func (b *Builder) put(k keyAt) bool {
	beyond := !b.added // the first entry of a pass must fit; otherwise no pass would make progress
	if b.leave <= 1 {
		return b.keys.put(k.hash, k.offset, beyond)
	}
	list, known := b.keys.newest(k.hash) // until Plan, the map holds indexes into recent instead of offsets
	if !known {
		list = record.Offset(len(b.recent))
		if !b.keys.put(k.hash, list, beyond) {
			return false
		}
		b.recent = append(b.recent, nil)
	}
	b.recent[list] = among(b.recent[list], k.offset, b.leave)
	return true
}

// among inserts an offset into an ascending list of the n highest offsets, whose capacity never exceeds n.
func among(list []record.Offset, o record.Offset, n int) []record.Offset {
	at, there := slices.BinarySearch(list, o)
	switch {
	case there || at == 0 && len(list) == n:
		return list
	case len(list) == n:
		copy(list, list[1:at])
		list[at-1] = o
		return list
	case len(list) == cap(list):
		list = append(make([]record.Offset, 0, min(max(1, 2*len(list)), n)), list...)
	}
	return slices.Insert(list, at, o)
}

// settleRecent stores in the map, for each key, the offset below which its records are removed.
func (b *Builder) settleRecent() {
	if b.leave <= 1 {
		return
	}
	for i := range b.keys.slots {
		s := &b.keys.slots[i]
		if s.behind == 0 {
			continue
		}
		list := b.recent[s.behind-1]
		s.behind = 1 // no record is below offset 0
		if len(list) == b.leave {
			s.behind = list[0] + 1
		}
	}
}

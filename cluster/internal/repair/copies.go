package repair

import (
	"bytes"
	"slices"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
)

// Log is the log of a replica in a local store.
type Log struct {
	Store *engine.Store
	ID    record.ReplicaID
}

// open returns the zero tail for a replica without a log.
func (l Log) open() (state.Tail, partition.StoredLog, error) {
	tail, rows, err := l.Store.Load(l.ID)
	if err != nil || tail.First <= 1 {
		return state.Tail{}, partition.StoredLog{}, err
	}
	stored, err := partition.OpenStored(l.ID, tail, rows)
	return tail, stored, err
}

// entry returns an entry without a frame if the index is damaged.
func (l Log) entry(index uint64) (state.Entry, error) {
	got, err := l.read(index, index+1)
	if len(got) == 0 {
		return state.Entry{}, err
	}
	return got[0], nil
}

const readBytes = 1 << 20

// read returns some intact entries of [from, to); none if the first is damaged.
func (l Log) read(from, to uint64) ([]state.Entry, error) {
	got, err := l.Store.Uncached().Entries(l.ID, from, to, readBytes, nil)
	if fault.CodeOf(err) != fault.CorruptRecord {
		return got, err
	}
	if len(got) == 0 && to > from+1 {
		return l.read(from, from+1)
	}
	return got, nil
}

// Copy is what one replica has of an entry. Field names are wire format.
type Copy struct {
	Frame []byte // possibly damaged; empty if it has nothing

	Cleaned, Horizon, LastOrder uint64 // see partition.StoredLog
	Erasing                     bool   // it has yet to execute an erasure order that may be for this entry
}

// Copy reads an entry for another replica. It blocks on the disk. Errors: those of the store, except damage.
func (l Log) Copy(index uint64) (c Copy, err error) {
	// A compaction may run meanwhile. So what the frame surely lacks is read before it, and what it may lack after it.
	_, before, rowsErr := l.open()
	e, err := l.entry(index)
	if c.Frame = e.Frame; err == nil && e.Frame == nil {
		c.Frame, err = l.Store.Stored(l.ID, index)
	}
	if code := fault.CodeOf(err); code == fault.OffsetOutOfRange || code == fault.CorruptRecord {
		return Copy{}, nil
	}
	c.Cleaned, c.LastOrder, c.Horizon = before.Cleaned, before.LastOrder, index
	if _, after, err := l.open(); err == nil && rowsErr == nil {
		c.Horizon = after.Horizon
	}
	c.Erasing = len(before.Erasures) > 0 && (e.Frame == nil || before.Erasures.Below(e.Next()) > before.Erasures.Below(e.Base))
	return c, err
}

// replacement returns an intact entry for an index of a term, at which the local log has the damaged copy own.
func replacement(index, term uint64, own Copy, peers []Copy) (state.Entry, bool) {
	usable := func(frame []byte, from ...Copy) (state.Entry, bool) {
		e, err := state.OpenFrame(frame)
		if err != nil || e.Term != term || index < e.Index || index > e.Through() {
			return state.Entry{}, false
		}
		return e, original(own.Frame, frame) || !slices.ContainsFunc(from, func(c Copy) bool { return !compatible(index, e.Through(), own, c) })
	}
	frames := [][]byte{own.Frame}
	for _, c := range peers {
		if e, ok := usable(c.Frame, c); ok {
			return e, true
		}
		frames = append(frames, c.Frame)
	}
	return usable(merge(frames), peers...)
}

// original reports whether a damaged frame was the intact one: the header, which has the checksum, or the payload is the same.
func original(damaged, intact []byte) bool {
	const n = state.FrameRoom
	return len(damaged) == len(intact) && (bytes.Equal(damaged[:n], intact[:n]) || bytes.Equal(damaged[n:], intact[n:]))
}

// compatible reports whether a peer's version of the entries [first, last] may stand in the local log. Replicas compact and erase at
// different times, and a mix of their versions could bring a record back.
func compatible(first, last uint64, own, peer Copy) bool {
	switch gone := max(own.Cleaned, own.Horizon); {
	case first <= peer.Horizon && own.Cleaned < min(last, peer.Horizon):
		return false // the peer may have dropped a tombstone that still hides a local record
	case first <= gone && peer.Cleaned < gone:
		return false // the peer may have a record that the local log has removed, and would not remove again
	}
	return first > own.LastOrder || peer.LastOrder >= own.LastOrder && !peer.Erasing
}

package partition

import (
	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/raftlog"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Repaired says that all entries of the log can be read again. It does not help a witness, which needs a new incarnation.
type Repaired struct{}

func (Repaired) input() {}

func (r *Replica) onRepaired() {
	if r.damage != nil && !r.witness {
		r.damage, r.viewStale = nil, true
		r.lookLater()
	}
}

// checkBuilt checks an entry of the replay that this replica has built from the previous one. A witness may have built it from a
// placeholder, with offsets that are too low. A repair corrects the entry, and this corrects the term table.
func (r *Replica) checkBuilt(e state.Entry) error {
	if !raftlog.Follows(e) {
		return nil
	}
	if prev, ok := r.log.At(e.Index - 1); ok && e.Index > r.tail.First && e.Base < prev.Next() && r.cfg.Witness && len(r.conf.Voters) > 1 {
		return fault.New(fault.CorruptRecord, "entry %d begins at offset %d, before the end of the previous one", e.Index, e.Base)
	}
	if r.log.RaiseTermStart(e) {
		r.rebuildEpochs()
	}
	return nil
}

// StoredLog is what the rows of a log say about its entries.
type StoredLog struct {
	Terms     []raftlog.TermStart
	Cleaned   uint64        // the index through which this replica has compacted
	Horizon   uint64        // the index through which it may have dropped tombstones and markers
	LastOrder uint64        // the index of the last erasure order that it knows
	Erasures  erasure.List  // the orders that it has yet to execute
	RemoteEnd record.Offset // the offset after the segments in the object store; 0 without any
}

// OpenStored decodes the rows of a log that was written. Error: fault.CorruptRecord if no replica can start on them.
func OpenStored(id record.ReplicaID, tail state.Tail, rows []state.Row) (StoredLog, error) {
	r, err := New(Config{ID: id, Voters: []record.ReplicaID{id}, Incarnation: 1, Tail: tail, Rows: rows})
	if err != nil {
		return StoredLog{}, err
	}
	l := StoredLog{
		Terms: r.log.Terms(), Cleaned: r.clean.cleaned, Horizon: r.clean.marks.Horizon(), LastOrder: r.erase.through, Erasures: r.erase.waiting,
	}
	if !r.remote.Empty() {
		l.RemoteEnd = r.remote.End()
	}
	return l, nil
}

// TermAt returns the term of the entry with an index; 0 if the log begins later.
func (l StoredLog) TermAt(index uint64) (term uint64) {
	for _, t := range l.Terms {
		if t.Index <= index {
			term = t.Term
		}
	}
	return term
}

package segment

import (
	"sort"

	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// NoOffset is the offset of an answer that found no record.
const NoOffset record.Offset = -1

// View is what readers of a replica may see. It is immutable: the replica publishes a new one by an atomic
// pointer whenever something changes, so reading needs no message and no lock. All methods are safe for
// concurrent use.
type View struct {
	Replica       record.ReplicaID
	Incarnation   state.Incarnation `json:"-"`
	Leader        bool              // this replica leads
	Ready         bool              // it leads and has committed an entry of its own term: LATEST may be answered
	Epoch         record.Epoch      // the leader epoch (raft term) as this replica knows it
	LeaderReplica record.ReplicaID
	LastLeader    record.ReplicaID   // the same, or the one before where none is known
	Voters        []record.ReplicaID // who decides about the log, as this replica has applied it; immutable
	VotersSettled bool               // they need nobody who decided before them
	InSync        []record.ReplicaID // that hold what the leader has committed; told by a leader that is not alone; immutable
	LogStart      record.Offset      // of the local log; see Earliest
	HighWatermark record.Offset      // first offset that readers may not see
	LastStable    record.Offset      // first offset of a transaction that is open, or the high watermark; never below LogStart
	LogEnd        record.Offset
	Epochs        []EpochStart    // ascending; immutable
	Tombstones    uint64          // the index through which compaction may have taken them
	Cleaned       uint64          // the index through which a leader has compacted away the records that they delete
	Aborts        producer.Aborts // all that begin below LastStable and have records in the log, and perhaps more
	Open          int             // how many transactions are open
	Erasures      int             // how many records wait to be erased from the files of this replica

	Damaged bool   // an entry cannot be read
	Witness bool   // it only votes: nothing else that the view says can be relied on
	Copied  Copied // by a leader
	Pinned  bool   `json:"-"` // a backup is reading the log

	// EndUnknown means that damage has taken the end of the log, so readers may have seen offsets after LogEnd.
	EndUnknown bool `json:"-"`

	Remote    *tiered.List `json:"-"` // the segments in the object store; nil if the log was never tiered
	Committed int64        `json:"-"` // the bytes of all batches that this incarnation has seen committed

	// No compaction pass of this replica has used a record at or after CompactionEnd. It rises before a pass removes anything.
	CompactionEnd record.Offset `json:"-"`
	// LastErasure is the index of the newest erasure order, or 0.
	LastErasure uint64 `json:"-"`
	// MirrorFence is the epoch at which a promotion has fenced copies, or 0.
	MirrorFence record.ProducerEpoch `json:"-"`

	commit uint64        // the index of the last entry that readers may see
	tail   []state.Entry // recent entries up to commit, ascending and contiguous; never changed
}

// Copied is how many entries the slowest learner has, of how many. It is zero without a learner.
type Copied struct{ Done, Total uint64 }

// EpochStart says at which offset a leader epoch began.
type EpochStart struct {
	Epoch record.Epoch
	Start record.Offset
}

// New returns v with what its readers need: the index of the last committed entry, and recent entries up to
// it. The view owns tail from now on; its entries must never change.
func New(v View, commit uint64, tail []state.Entry) *View {
	v.commit = commit
	v.tail = tail
	return &v
}

// Earliest is the first offset that clients can read. The offsets from there to LogStart are only in the segments of Remote.
func (v *View) Earliest() record.Offset {
	if v.Remote.Empty() {
		return v.LogStart
	}
	return v.Remote.Start
}

// Check says whether a fetch may start at from: from the log start to the high watermark, where there is
// nothing to read yet. Errors: fault.OffsetOutOfRange below the log start and above the log end of a leader, on which
// readers begin anew; fault.OffsetNotAvailable for all else that is not committed here: a follower may lag behind.
func (v *View) Check(from record.Offset) error {
	switch {
	case from < v.LogStart || from > v.LogEnd && v.Leader:
		return fault.New(fault.OffsetOutOfRange, "offset %d is outside the log [%d, %d]", from, v.LogStart, v.LogEnd).
			WithHint("start at the earliest or the latest offset")
	case from > v.HighWatermark:
		return fault.New(fault.OffsetNotAvailable, "offset %d is not committed yet, the high watermark is %d",
			from, v.HighWatermark).WithHint("fetch again in a moment")
	}
	return nil
}

// EndOffsetFor answers Kafka's OffsetForLeaderEpoch: the largest epoch known here that is not above the asked
// one, and the offset where the next epoch begins; the log end for the newest. Unknown epochs give NoEpoch
// and NoOffset.
func (v *View) EndOffsetFor(epoch record.Epoch) (record.Epoch, record.Offset) {
	n := len(v.Epochs)
	if n == 0 || epoch < 0 || epoch > v.Epochs[n-1].Epoch {
		return record.NoEpoch, NoOffset
	}
	next := sort.Search(n, func(i int) bool { return v.Epochs[i].Epoch > epoch })
	switch {
	case next == n:
		return v.Epochs[n-1].Epoch, v.LogEnd
	case next == 0:
		return epoch, v.Epochs[0].Start
	default:
		return v.Epochs[next-1].Epoch, v.Epochs[next].Start
	}
}

// AbortedIn returns the aborted transactions of which a record or the marker may lie in [from, to), ascending by First.
func (v *View) AbortedIn(from, to record.Offset) []record.Aborted { return v.Aborts.In(from, to) }

// LastIndex is the index of the last entry that readers may see.
func (v *View) LastIndex() uint64 { return v.commit }

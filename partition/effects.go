package partition

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Message is what replicas of one partition say to each other.
type Message = raftpb.Message

// Effects is what must happen because of one Step. Order inside one value means nothing; between values of
// one replica the Persists must reach the store in the order of the Steps.
type Effects struct {
	Persist []Persist
	Read    *Read
	Spans   *Spans   // at most one is under way
	Compact *Compact // at most one is under way
	Rewrite *Rewrite // at most one is under way
	Send    []Message
	Bulk    []Message          // to be sent, too, but not in the way of others: a learner gets the log
	Dismiss []record.ReplicaID // give them Dismissed: they were removed and do not know
	Permit  PermitEffect
	Enlist  []Enlist
	Replies []Reply
	View    *segment.View // not nil: what readers see from now on; none comes before the replay at start is over
	Applied bool          // the Machine applied something
	Wake    time.Time     // give Tick at this time, or at once where it has passed; the zero time asks for none
	Stop    error         // not nil: the replica can't go on; carry out the rest of the value, then never Step again

	Transfer TransferEffect
}

// Emptied returns the memory of effects that have been carried out, for StepInto.
func (e *Effects) Emptied() Effects {
	clear(e.Persist)
	clear(e.Send)
	clear(e.Replies)
	return Effects{Persist: e.Persist[:0], Send: e.Send[:0], Replies: e.Replies[:0]}
}

// Persist is a write that must become durable; its end comes back as Persisted with the same token.
type Persist struct {
	Token uint64
	Class state.Class
	Write state.Write
}

// Read asks for entries [Lo, Hi) from the store, at most MaxBytes of them; they come back as Loaded.
type Read struct {
	Lo, Hi   uint64
	MaxBytes int
}

// Spans asks the store for the index of offset From and, where Measure is set, for the spans of the log,
// giving what it told before; they come back as Measured. Dirt is what the log has to gain from compaction, as far as
// that is known: a store that is a state.Weigher is asked whether it is worth it, and no is Measured.NotYet.
type Spans struct {
	Measure bool
	Known   []state.Span
	Dirt    state.Dirt
	From    record.Offset
	First   uint64 // of the log, for segment.SeekFirst
}

// Compact asks for the log to be compacted: learn the newest offset of each key from the entries behind
// Cleaned through Through, then let the store drop what is not the newest from all of them; the end comes
// back as Compacted. The log begins with First. Tombstones may go through index Tombstones, commit markers through
// Commits. End is the high watermark.
// Entries that were appended after SpareMs are left as they are, unless it is 0. So are those from offset
// Stable on, where an open transaction begins; Aborts are the transactions below that did not commit. KeepPerKey is how many
// records of a key stay, 0 for 1; with more, the builder may ask for the entries from First through Cleaned too (TurnBack).
type Compact struct {
	First      uint64
	Cleaned    uint64
	Through    uint64
	Tombstones uint64
	Commits    uint64
	End        record.Offset
	SpareMs    int64
	Stable     record.Offset
	Aborts     producer.Aborts
	KeepPerKey int
}

// Rewrite asks for Orders to be carried out on the entries From through Through, which are durable and committed. The end comes back
// as Rewritten. Nobody changes Orders.
type Rewrite struct {
	From, Through uint64
	Orders        erasure.List
}

// Compaction is what the store is asked to do, and the eraser that does it.
func (k Rewrite) Compaction(id record.ReplicaID) (state.Compaction, *erasure.Eraser) {
	x := erasure.NewEraser(k.Orders)
	return state.Compaction{Replica: id, From: k.From, Through: k.Through, Seal: true, Keep: x.Keep}, x
}

// Reply answers one request. Base is the offset of the first appended record, the log start for Trim,
// or the end of the log for Fence;
// AppendTimeMs is -1 unless the topic stamps append times.
type Reply struct {
	Req          ReqID
	Base         record.Offset
	AppendTimeMs int64
	Epoch        record.Epoch
	LogStart     record.Offset
	View         *segment.View      // for Watch
	Answer       any                // for Query
	Voters       []record.ReplicaID `json:",omitempty"` // for ChangeMembers
	Err          error
}

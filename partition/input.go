package partition

import (
	"time"

	"github.com/millstream-io/millstream/partition/compaction"
	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// ReqID pairs a request with its Reply. The shell gives a new one to each request of one life.
type ReqID uint64

// Input is one thing that happened: a request, a completion, a message of a peer, or time passing.
type Input interface{ input() }

// Append asks for client batches to be added. Frame holds state.FrameRoom bytes of room, then one or more
// whole batches that passed record.Batch.Check; the core owns it from now on. Acks is 0 (no reply at all), 1
// (reply when durable here) or -1 (reply when committed). Epoch is the leader epoch that the sender believes
// in, or record.NoEpoch.
type Append struct {
	Req      ReqID
	Acks     int8
	Epoch    record.Epoch
	Frame    []byte
	Deadline time.Time

	Transaction Transaction // of a transactional batch

	// ExpectEnd, where it is not nil, is the offset that the first record must get. Else the append is refused with
	// fault.ConditionFailed. What is not committed yet counts, and so do markers.
	ExpectEnd *record.Offset

	// Keep leaves the offsets and times of the batches as they are. It needs ExpectEnd, which is then the end of the log: the batches
	// ascend from there with any gaps, may be empty, and have no producer. Error: fault.ProducerFenced after a Fence of MirrorProducer
	// above KeepEpoch.
	Keep      bool
	KeepEpoch record.ProducerEpoch
}

// Propose asks for a command of the replica's Machine to be committed. Frame holds state.FrameRoom bytes of
// room, then the command. The reply comes when the command was applied and carries what Apply returned.
type Propose struct {
	Req      ReqID
	Epoch    record.Epoch
	Frame    []byte
	Deadline time.Time
}

// Query asks the Machine, or the replica with Producers and Leads, once everything committed before the question has
// been applied (ReadIndex). Only the leader answers, but for Producers; Reply.Answer is what Machine.Query returned.
type Query struct {
	Req      ReqID
	Question any
	Deadline time.Time
}

// Watch asks for one reply when at least MinBytes of committed batches lie at or behind From, or at Deadline.
type Watch struct {
	Req      ReqID
	From     record.Offset
	MinBytes int
	Deadline time.Time
	Near     bool // a follower waits too; else it answers at once

	Committed bool // the last stable offset must have passed From, too
}

// Cancel forgets a Watch whose asker has gone. There is no reply.
type Cancel struct{ Req ReqID }

// Trim asks for the records before To to be deleted; To -1 stands for the high watermark. Only the leader
// does it. The reply comes when the new log start is applied here and carries it as Base, or, where To is not
// above the present log start, at once with the present one. Error: fault.OffsetOutOfRange beyond the high
// watermark.
type Trim struct {
	Req      ReqID
	To       record.Offset
	Deadline time.Time
}

// Fence asks for the epochs of a producer below Epoch to be shut out of the partition, for ever: their batches are
// refused from now on, whoever leads. Only the leader does it. The reply comes when that is committed and carries
// as Base the end of the log at that point: everything older lies below it, and nothing older will come behind
// it. A fence that stands may be asked for again until something is written behind it. Errors:
// fault.ProducerFenced where a higher epoch stands, or where Epoch itself has written already,
// fault.PolicyViolation for more than producer.MaxFenced producers, fault.InvalidRequest.
type Fence struct {
	Req      ReqID
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
	Deadline time.Time
}

// Erase asks for the record at Offset to leave the files of every replica. In a compacted log a tombstone stays in its place. Only the
// leader does it. The reply comes when the order is committed; each replica carries it out in the background. Errors:
// fault.RecordNotFound outside the log, fault.ThrottlingQuotaExceeded where too many wait, fault.InvalidRequest for a log with a Machine.
type Erase struct {
	Req      ReqID
	Offset   record.Offset
	Deadline time.Time
}

// Persisted says that the write of Persist.Token is durable, or why not.
type Persisted struct {
	By    state.Incarnation
	Token uint64
	Err   error
}

// Loaded answers a Read effect. One for a follower may be answered without entries: raft asks again.
type Loaded struct {
	By      state.Incarnation
	Lo, Hi  uint64
	Entries []state.Entry
	Err     error
}

// Measured answers a Spans effect: Spans as the store told them, if it was asked to, and Index, the first
// entry that reaches to offset From or beyond, or the one behind the log. Open says that the store closes what is
// written to for log compaction. NotYet keeps a pass from beginning: the store finds it not worth it yet, or was not told
// what there is to gain.
type Measured struct {
	By     state.Incarnation
	Spans  []state.Span
	From   record.Offset
	Index  uint64
	Open   bool
	NotYet bool
	Err    error
}

// Compacted answers a Compact effect: Through is the last index that the pass came to, Facts what it found,
// Before and After the bytes of frames. Errors of the store and of reading; fault.ThrottlingQuotaExceeded
// where there was no memory for the keys. All but damage pass: the core tries again.
type Compacted struct {
	By            state.Incarnation
	Through       uint64
	Facts         compaction.Facts
	Before, After int64
	Err           error
}

// Rewritten answers a Rewrite effect: Through is the last index that the store came to, Tombstone what the eraser says. The core tries
// again after every error.
type Rewritten struct {
	By        state.Incarnation
	Through   uint64
	Tombstone uint64
	Err       error
}

// Damaged tells of an entry of this replica's log that its reader could not verify.
type Damaged struct{ Err error }

// TransferLeader asks a leader to let another voter lead; To 0 lets it choose. There is no reply: the next
// view tells who leads. A replica that does not lead forgets it.
type TransferLeader struct {
	To     record.ReplicaID
	Reason string `json:",omitempty"` // for the log
}

// TransferPrepared is the response to TransferBegun.
type TransferPrepared struct{}

func (TransferPrepared) input() {}

// ChangeMembers asks a leader to make Voters the replicas that decide about the log: one, or three and more. New ones must
// have been started with Config.Join. They get the log first; then all changes take effect at once. The reply comes when
// that is so, and the group needs nobody else any more. Who was ever left out must not be named again. The leader goes on
// after the deadline, too, until it is asked for others or somebody else leads: then ask again. Errors: fault.NotLeader,
// fault.InvalidReplicaAssignment, fault.InvalidReplicationFactor for two.
type ChangeMembers struct {
	Req      ReqID
	Voters   []record.ReplicaID
	Learners []record.ReplicaID // get the log, too, and have no say
	Deadline time.Time

	Rate   int64 // bytes per second that are read from the disk for learners, beside what is written meanwhile; 0: no limit
	Cancel bool  // instead of Voters and Learners: those who vote now stay, and learners go. Reply.Voters names them
}

// Dismissed says that the leader of the group does not know this replica any more.
type Dismissed struct{}

// Unreachable says that a message to another replica was lost: an append, or the start of the log.
type Unreachable struct {
	To       record.ReplicaID
	LogStart bool
}

// ContactsChanged says that Config.Contact may give other answers than before.
type ContactsChanged struct{}

// PeerEnded says that another replica of the group has ended, or has stopped leading.
type PeerEnded liveness.Ended

// Permitted answers WantPermit.
type Permitted struct{}

// DropCache frees the tail cache, because the node is short of memory; see Replica.CachePeak.
type DropCache struct{}

// TrimCache shrinks the tail cache of an idle replica to what Replica.LimitCache has said.
type TrimCache struct{}

// Received is a raft message of another replica of the same partition.
type Received struct{ Message Message }

// Tick says that the time named by Effects.Wake has come. The shell also gives one after New, to begin.
type Tick struct{}

// Configure replaces the settings that came from the topic's configuration.
type Configure struct{ Settings Settings }

// Settings are the parts of a topic's configuration that the core obeys.
type Settings struct {
	Class         state.Class // the retention class of new entries
	LogAppendTime bool        // message.timestamp.type=LogAppendTime

	// In state.ClassRelaxed records are acknowledged when they are written, and are durable so many ms later; what
	// else the log holds is durable before anybody hears of it. 0 in all other classes.
	FlushMs int64

	// How many replicas must hold what acks=all acknowledges, as far as there are so many: a majority of them always.
	MinInsync int

	// How long records are kept after their append, in ms, and how many bytes of them at most. -1 keeps all,
	// and so does 0, which is a topic that says nothing.
	RetentionMs    int64
	RetentionBytes int64

	// Whether the log is compacted by key, beside or instead of what retention takes; a topic that is only
	// compacted has a retention of -1. The rest counts where it is: records younger than MinLagMs stay as they
	// are; a tombstone stays for DeleteRetentionMs, in ms, at least; a pass begins when DirtyRatio of the bytes
	// that it may look at were appended after the last one, 0 to 1, or one of them is older than MaxLagMs; 0 is never.
	// Of each key the newest KeepPerKey records stay; 0 is 1.
	Compact           bool
	MinLagMs          int64
	MaxLagMs          int64
	DeleteRetentionMs int64
	DirtyRatio        float64
	KeepPerKey        int
}

func (ContactsChanged) input() {}
func (PeerEnded) input()       {}
func (Permitted) input()       {}
func (DropCache) input()       {}
func (TrimCache) input()       {}
func (Append) input()          {}
func (Propose) input()         {}
func (Query) input()           {}
func (Watch) input()           {}
func (Cancel) input()          {}
func (Trim) input()            {}
func (Fence) input()           {}
func (Erase) input()           {}
func (Rewritten) input()       {}
func (Persisted) input()       {}
func (Loaded) input()          {}
func (Measured) input()        {}
func (Compacted) input()       {}
func (Damaged) input()         {}
func (Received) input()        {}
func (Tick) input()            {}
func (Configure) input()       {}
func (TransferLeader) input()  {}
func (ChangeMembers) input()   {}
func (Dismissed) input()       {}
func (Unreachable) input()     {}

package stream

import (
	"encoding/json"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// Publish appends records, each if the state of the stream after the previous ones allows it. The response is Published, once
// they are committed. Publishes of one caller keep their order. The core owns the bytes.
type Publish struct {
	Records  []Proposal
	Coupling Coupling
}

// Proposal is a record with its conditions. Message id, rollup, time to live, increment and schedule are headers of the record,
// since they have to be read from the log again. Sequences are offsets + 1, and 0 is none.
type Proposal struct {
	Record record.Record

	LastSequence    *uint64 // of the stream, removed or not
	SubjectSequence *uint64 // of the newest record of Subject that the stream has
	Subject         string  // may have wildcards; empty: the record's own
	LastID          string  // message id of the newest record; empty: any
}

// Verdict is the outcome of a Proposal.
type Verdict uint8

// The verdicts. With all but the first, nothing was appended.
const (
	Stored Verdict = iota
	Duplicate
	WrongLastSequence
	WrongSubjectSequence
	WrongLastID
	TooManyRecords
	TooManyBytes
	TooManyOfSubject
	Sealed
	Failed // Receipt.Err says why; after a time-out or a change of the leader it may have been appended

	DuplicateInBatch // the stream has a message id of an atomic batch already
	NotACounter      // the newest record of the subject has no total
	NotASchedule     // the newest record of the subject in nats.HeaderScheduler is no schedule
)

// Receipt is the response to a Proposal.
type Receipt struct {
	Verdict  Verdict
	Sequence uint64 // of the record, of its first copy, or what the condition has found instead
	LastID   string // for WrongLastID
	Total    string // of a counter, with this Stored increment
	Err      error
}

// Published is the response to Publish, in the order of its proposals.
type Published struct{ Receipts []Receipt }

// Describe requests a Description. Like every read, it sees all stable records that were acknowledged before it.
type Describe struct {
	Subjects string // count the records of each subject that matches; empty: of none
	Skip     int    // how many of these subjects to skip, in their order
	Removed  bool   // list the removed offsets between First and End

	DueFrom *record.Offset `json:",omitempty"` // list the schedules from there on that have fired or ended
	DueByMs int64          `json:",omitempty"` // or instead those that are due by this time
}

// MaxListed is the maximum number of subjects, and of removed offsets, in a Description.
const MaxListed = 100_000

// Description is a stream at one moment. An empty one has First == End.
type Description struct {
	Records, Bytes      int64 // bytes as JetStream counts a stored message
	First, End          record.Offset
	FirstTime, LastTime time.Time
	Subjects, Queues    int

	Counts   []SubjectCount
	Matching int // subjects, of which Counts is a page
	Removed  []record.Offset
	Due      []Due `json:",omitempty"`

	Followers []Follower `json:",omitempty"` // the broker adds them; none from a leader of 0.3.0

	Sources []SourceStatus `json:",omitempty"` // or the mirror
}

// Follower is a partition.Follower, by its node.
type Follower struct {
	Node   record.MemberID
	InSync bool
	Lag    uint64
	Silent time.Duration
}

// SubjectCount is how many records a subject has.
type SubjectCount struct {
	Subject string
	Records int64
}

// Find searches for records; the response is Found. Error if there is none: fault.RecordNotFound.
type Find struct {
	By      FindBy
	Offset  record.Offset
	Time    time.Time // for FindNext and FindLastPerSubject, instead of Offset, where it is not zero
	Filters []string  // none: all subjects
	Limit   int       // for FindNext and FindLastPerSubject; 0 is 1
}

// FindBy is a way to look for records.
type FindBy uint8

// The ways.
const (
	FindAt             FindBy = iota // the one at Offset
	FindNext                         // the first from Offset on that pass the filters
	FindLast                         // the newest that passes them
	FindLastPerSubject               // the newest of each subject that passes them, as far as it lies from Offset on

	// FindNextToCopy is FindNext for an archive: a rollup that is not known to have acted loses its header. 0.3.0 lacks it.
	FindNextToCopy
)

// Found is the response to Find, ascending.
type Found struct {
	Offsets []record.Offset
	Inert   []record.Offset // for FindNextToCopy: as in Tailed
	More    int64           // that would have come without the limit; FindNext counts them only where Limit is given
}

// Purge removes the records that pass a filter. The response is Removed when that is durable. Error: fault.PolicyViolation where
// the stream denies it.
type Purge struct {
	Filter string        // empty: all
	Before record.Offset // only those before it; 0: all
	Keep   int64         // except this many of the newest
}

// Remove removes one record, and responds with Removed when that is durable. Errors: fault.RecordNotFound, fault.PolicyViolation.
type Remove struct {
	Offset record.Offset
	Erase  bool // also erase it from the log. The broker does that before the core gets the request.

	Align *Align `json:",omitempty"` // instead of Offset; only for a mirrored stream
}

// CheckRemove fails as Remove would, or responds with Done once the stream can be rebuilt without the record.
type CheckRemove struct{ Offset record.Offset }

// Removed is the response to Purge and Remove.
type Removed struct {
	Records int64
	Lacking *Lacking `json:",omitempty"` // after an Align; nil if nothing is

	Unneeded Unneeded `json:",omitzero"` // after Align.KeepFrom
}

// PutQueue creates or updates a queue, and responds with Put once that is durable. Creating an existing queue with the same
// settings is not an error. Errors: fault.UnknownQueue, fault.QueueAlreadyExists, fault.InvalidConfig.
type PutQueue struct {
	Name   string
	Config queue.Config // a change leaves PausedUntil as it is
	Mode   PutMode
	Spread bool // it continues a queue of another partition or term, despite a missing dead-letter topic or Settings.Shortage

	// SnapshotEnd is that of the queue.Description of an earlier term, or of the original of a Copy. Of the records between its start and
	// this offset, a new queue delivers only the last of each subject.
	SnapshotEnd record.Offset `json:",omitempty"`

	Copy *Progress `json:",omitempty"` // instead of Mode, for the durable queue of a mirrored stream
}

// PutMode says whether the queue of a PutQueue may exist.
type PutMode uint8

// The modes.
const (
	CreateOrUpdate PutMode = iota
	Create
	Update
	Ensure // create it if it is missing, else leave it unchanged
)

// Objection is why a stream rejects a queue. Gateways map these to their own codes.
type Objection uint8

// The objections.
const (
	NoObjection      Objection = iota
	TooManyQueues              // config.Stream.MaxQueues, or the engine's limit
	WorkNeedsAcks              // a work queue's records are acknowledged one by one
	WorkNeedsAll               // from the first on
	WorkNeedsFilters           // another queue is there, and this one has no filter
	WorkOverlaps               // another queue gets some of the same subjects
	UsedHere                   // see InUse
)

// Put is the response to PutQueue. With an Objection nothing was done, and Why says it in words.
type Put struct {
	Queue     queue.Description
	Objection Objection
	Why       string
}

// DeleteQueue deletes a queue, and responds with Done when that is durable. Waiting takes get fault.UnknownQueue.
type DeleteQueue struct{ Name string }

// PauseQueue has a queue deliver nothing until a time; zero ends the pause. The response is queue.Description.
type PauseQueue struct {
	Name  string
	Until time.Time
}

// ResetQueue forgets the records that are out, and redelivers from an offset, nil for the floor. Delivery counts restart at 1.
// The response is queue.Description. Error: fault.InvalidRequest for an offset before the queue's configured start.
type ResetQueue struct {
	Name string
	To   *record.Offset

	UnpinGroup string `json:",omitempty"` // not empty: only the pin of this priority group is reset
}

// DescribeQueues describes one queue or, without a name, a page of all queues sorted by name. Error: fault.UnknownQueue.
type DescribeQueues struct {
	Name        string
	Skip, Limit int
	Oldest      int // how many of the records that are not done each description lists
}

// Queues is the response to DescribeQueues.
type Queues struct {
	Queues []queue.Description
	Total  int

	// Exhausted has the first records that a named queue keeps after their last delivery, as many as DescribeQueues.Oldest.
	Exhausted []record.Offset `json:",omitempty"`
	// Chosen has as many of the records before its SnapshotEnd that it has yet to reach.
	Chosen []record.Offset `json:",omitempty"`
}

// Take requests records from a queue, and responds with Taken as soon as there is one, or empty after Wait. Waiting takes are
// served in turn. Errors: fault.UnknownQueue; fault.ThrottlingQuotaExceeded when too many wait.
type Take struct {
	Name    string
	Records int // at most; 0 takes none, and only waits until there is one to take
	Bytes   int // at most, of subjects, headers and values, and Extra for each; 0: the engine's limit
	Extra   int
	Strict  bool // not even the first record may be larger than Bytes
	Wait    time.Duration
	Holder  string // the worker, for descriptions
	Push    bool   // it stands for a subscriber of a push consumer

	Claims *Claims // nil without priority groups
}

// Taken is the response to Take.
type Taken struct {
	Deliveries []queue.Delivery
	Ready      bool           // there is more to take at once
	TooLarge   bool           // the next record would have exceeded Bytes
	Hold       queue.Hold     // why there is nothing
	Delivered  queue.Position // after these deliveries
	AckWait    time.Duration  // of the queue
	Version    uint64         // of the queue's settings: differs after each change, and for a new queue of the same name

	Award *Award // if the Take has Claims
}

// Settle reports the outcomes of records to a queue. The response is Done. With Durable it comes once no later incarnation can
// lose the outcomes; otherwise it comes at once, and they are durable within 100 ms. Error: fault.UnknownQueue.
type Settle struct {
	Name        string
	Settlements []queue.Settlement
	Durable     bool
}

// Flush responds with Done once all earlier deliveries and settlements are durable.
type Flush struct{}

// Pause prepares a leadership transfer. It responds with Done once the queues are saved. Until Resume they deliver nothing and all requests
// but Publish wait, so the next leader continues exactly where this one stopped.
type Pause struct{}

// Done is the empty response.
type Done struct{}

// Listed is a queue as read from its rows, without activating its stream.
type Listed struct {
	Topic     string
	Partition record.Partition
	Name      string
	Client    json.RawMessage `json:",omitempty"` // of its queue.Config
}

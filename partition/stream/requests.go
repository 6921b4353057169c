package stream

import (
	"encoding/json"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// Publish appends records, each if the stream as it is behind those before allows it. It is answered with Published when
// they are committed. Publishes of one caller keep their order. The core owns the bytes.
type Publish struct{ Records []Proposal }

// Proposal is a record with its conditions. Message id, rollup and time to live are headers of the record, since they have to
// be read from the log again. Sequences are offsets + 1, and 0 is none.
type Proposal struct {
	Record record.Record

	LastSequence    *uint64 // of the stream, removed or not
	SubjectSequence *uint64 // of the newest record of Subject that the stream has
	Subject         string  // may have wildcards; empty: the record's own
	LastID          string  // message id of the newest record; empty: any
}

// Verdict is what became of a Proposal.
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
)

// Receipt answers a Proposal.
type Receipt struct {
	Verdict  Verdict
	Sequence uint64 // of the record, of its first copy, or what the condition has found instead
	LastID   string // for WrongLastID
	Err      error
}

// Published answers Publish, in its order.
type Published struct{ Receipts []Receipt }

// Describe asks for a Description. Like every question, it sees all that was acknowledged before it and is stable.
type Describe struct {
	Subjects string // count the records of each subject that matches; empty: of none
	Skip     int    // so many of these subjects, in their order
	Removed  bool   // list the removed offsets between First and End
}

// MaxListed is the most subjects, and the most removed offsets, that a Description lists.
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
}

// SubjectCount is how many records a subject has.
type SubjectCount struct {
	Subject string
	Records int64
}

// Find asks for records, and is answered with Found. None is fault.RecordNotFound.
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
)

// Found answers Find, ascending.
type Found struct {
	Offsets []record.Offset
	More    int64 // that would have come without the limit; FindNext counts them only where Limit is given
}

// Purge removes the records that pass a filter. It is answered with Removed when that is durable. Error:
// fault.PolicyViolation where the stream denies it.
type Purge struct {
	Filter string        // empty: all
	Before record.Offset // only those before it; 0: all
	Keep   int64         // but the newest so many
}

// Remove removes one record, and is answered with Removed when that is durable. Errors: fault.RecordNotFound,
// fault.PolicyViolation.
type Remove struct {
	Offset record.Offset
	Erase  bool // it leaves the log too. The broker sees to that, before the core gets the request.
}

// CheckRemove is refused as Remove would be, or answered with Done. It changes nothing.
type CheckRemove struct{ Offset record.Offset }

// Removed answers Purge and Remove.
type Removed struct{ Records int64 }

// PutQueue makes a queue or changes it, and is answered with Put when that is durable. To make one that is there with the
// same settings is no error. Errors: fault.UnknownQueue, fault.QueueAlreadyExists, fault.InvalidConfig.
type PutQueue struct {
	Name   string
	Config queue.Config // a change leaves PausedUntil as it is
	Mode   PutMode
	Spread bool // other partitions have the queue already, so it is not refused for a topic of dead letters that is missing
}

// PutMode says whether the queue of a PutQueue may be there.
type PutMode uint8

// The modes.
const (
	CreateOrUpdate PutMode = iota
	Create
	Update
	Ensure // make it where it is missing, else leave it as it is
)

// Objection is why a stream takes no such queue. Doors have codes of their own for these.
type Objection uint8

// The objections.
const (
	NoObjection      Objection = iota
	TooManyQueues              // config.Stream.MaxQueues, or the engine's limit
	WorkNeedsAcks              // a work queue's records are acknowledged one by one
	WorkNeedsAll               // from the first on
	WorkNeedsFilters           // another queue is there, and this one has no filter
	WorkOverlaps               // another queue gets some of the same subjects
)

// Put answers PutQueue. With an Objection nothing was done, and Why says it in words.
type Put struct {
	Queue     queue.Description
	Objection Objection
	Why       string
}

// DeleteQueue deletes a queue, and is answered with Done when that is durable. Who waits at it gets fault.UnknownQueue.
type DeleteQueue struct{ Name string }

// PauseQueue has a queue deliver nothing until a time; zero ends the pause. It is answered with queue.Description.
type PauseQueue struct {
	Name  string
	Until time.Time
}

// ResetQueue forgets what is out, and delivers again from an offset, nil for the floor. Deliveries count from 1 again. It is
// answered with queue.Description. Error: fault.InvalidRequest for an offset before where the queue was told to start.
type ResetQueue struct {
	Name string
	To   *record.Offset
}

// DescribeQueues asks for one queue, or with no name for a page of all, by name. Error: fault.UnknownQueue.
type DescribeQueues struct {
	Name        string
	Skip, Limit int
	Oldest      int // how many of the records that are not done each description lists
}

// Queues answers DescribeQueues.
type Queues struct {
	Queues []queue.Description
	Total  int
}

// Take asks a queue for records, and is answered with Taken as soon as there is one, or empty after Wait. Takes that wait are
// served in turn. Errors: fault.UnknownQueue; fault.ThrottlingQuotaExceeded when too many wait.
type Take struct {
	Name    string
	Records int // at most; 0 takes none, and only waits until there is one to take
	Bytes   int // at most, of subjects, headers and values, and Extra for each; 0: the engine's limit
	Extra   int
	Strict  bool // not even the first record may be larger than Bytes
	Wait    time.Duration
	Holder  string // who asks, for descriptions
	Push    bool   // it stands for a subscriber of a push consumer
}

// Taken answers Take.
type Taken struct {
	Deliveries []queue.Delivery
	Ready      bool           // there is more to take at once
	TooLarge   bool           // the next record would have passed Bytes
	Hold       queue.Hold     // why there is nothing
	Delivered  queue.Position // behind these
	AckWait    time.Duration  // of the queue
	Version    uint64         // of the queue's settings: another one after each change, and for a new queue of the same name
}

// Settle tells a queue what became of records. It is answered with Done: with Durable when no later life can forget it,
// else at once, and is durable within 100 ms. Error: fault.UnknownQueue.
type Settle struct {
	Name        string
	Settlements []queue.Settlement
	Durable     bool
}

// Flush is answered with Done when what was delivered and settled before it is durable.
type Flush struct{}

// Done answers what has nothing to tell.
type Done struct{}

// Listed is a queue as its rows tell it, without waking its stream.
type Listed struct {
	Topic     string
	Partition record.Partition
	Name      string
	Client    json.RawMessage `json:",omitempty"` // of its queue.Config
}

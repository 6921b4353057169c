package task

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// Ports carries out what a task wants. Every call returns at once; its function runs exactly once, on any
// goroutine, and does not block. Deadlines are the port's: a call that cannot be answered ends with a
// retryable fault.
type Ports interface {
	// TakeOver shuts earlier lives out of the task's transactions, and answers when the one that they have left has ended.
	// From then on Commit ends a transaction, and is answered when all its partitions have their markers.
	TakeOver(ID, TakeOver, func(TakenOver))

	// Fence shuts out every earlier life of the task from its changelog partition, and says where that begins and
	// ends when nothing older can come any more. Errors: fault.ProducerFenced or fault.InvalidProducerEpoch
	// where a newer life of the task has begun.
	Fence(ID, Fence, func(Fenced))

	// Locate looks up the committed offsets and the ends of the input topics' partition.
	Locate(ID, Locate, func(Located))

	// Describe looks up how many partitions an output topic has, and makes the topic first where it is asked
	// to.
	Describe(ID, Describe, func(Described))

	// Fetch reads batches. Where there are none yet it waits for some as long as the port likes, then answers
	// with none.
	Fetch(ID, Fetch, func(Fetched))

	// Send appends a batch to an output partition and answers when it is acknowledged by acks=all. It tries
	// again by itself, idempotently: it may stamp producer and sequence into the batch. Errors are final.
	Send(ID, Send, func(Sent))

	// Commit stores offsets for the group named ID.App, with the epoch as generation. Errors:
	// fault.IllegalGeneration or fault.ProducerFenced where a newer life of the task has begun.
	Commit(ID, Commit, func(Committed))

	// Survey reads how far the application and those upstream are.
	Survey(ID, Survey, func(Surveyed))
	// Trim gives up the records of a repartition topic that everybody is done with. It has no answer: what does
	// not come off is asked for again with what follows.
	Trim(ID, Trim)
}

// Effects is what one Step wants done. Nothing depends on the order in which it is.
type Effects struct {
	TakeOver *TakeOver
	Fence    []Fence
	Locate   *Locate
	Describe []Describe
	Fetch    []Fetch
	Send     []Send // at most one per output partition, and only when the one before has been answered
	Commit   *Commit
	Trim     []Trim
	Survey   *Survey

	// For EarlyPorts. EarlyOffsets is carried out before a Commit of the same Step.
	BeginEarly   bool
	EarlyOffsets *Commit

	// Call is user code to run beside the task, all at once, each with a context that ends at its Timeout and with the life of
	// the task. Called answers.
	Call []plan.Call

	// Wake is when the next Step is due if nothing happens before, by Tick; zero: never. It replaces the one
	// before.
	Wake time.Time

	// Stopped says that a graceful stop is complete: all outputs are acknowledged, all offsets committed, the
	// processors closed. No further Step is needed; bytes that still arrive must be released by the shell.
	Stopped bool
}

// TakeOver asks for the task's transactions, each of which may stay open for Timeout.
type TakeOver struct{ Timeout time.Duration }

// Fence asks for the task's partition of a changelog before anything is read from it.
type Fence struct {
	Topic     string
	Partition record.Partition
	Epoch     record.Epoch // of this life of the task
	OnlyLook  bool         // shut nobody out: a standby asks
}

// Trim names the first offset of a repartition topic that is still needed.
type Trim struct {
	Topic     string
	Partition record.Partition
	Before    record.Offset
}

// Locate asks for positions of one partition in several topics. It is asked for at the start, and again when
// an offset turns out to be out of range.
type Locate struct {
	Topics    []string // sorted
	Partition record.Partition
	First     bool // nothing has been asked for in this life of the task yet
}

// Describe asks for an output topic. Records wait for the answer. UnknownTopicOrPartition becomes an error of
// theirs after Config.DescribeWait; other retryable errors are tried again without end.
type Describe struct {
	Topic  string
	Create bool // make it with the cluster's defaults if it is not there: the dead-letter topic
}

// Fetch asks for whole batches from an offset on, about maxBytes of them but at least one.
type Fetch struct {
	Topic     string
	Partition record.Partition
	From      record.Offset
	MaxBytes  int
	Changelog bool // it is one: see Fetched.Tombstones

	TopicID record.TopicID // of the input in which From was reached; zero: not known
	// InKeyOrder asks for no record from after a growth of the topic, until all tasks have committed those from before it.
	InKeyOrder bool
}

// Send is one batch for one output partition. The port owns Frame.
type Send struct {
	Seq       uint64 // names it in the answer
	Topic     string
	Partition record.Partition
	Frame     []byte // Room free bytes, then one whole batch
	Room      int
	Records   int
	Within    bool // it belongs to the task's open transaction, or begins one
}

// Batch returns the batch without the room in front of it.
func (s Send) Batch() record.Batch { return record.Batch(s.Frame[s.Room:]) }

// Commit is the offsets at which the task would go on. It is asked for only when everything before has been
// acknowledged. One that ends a transaction may have none; nothing is sent within one until it has succeeded, and it is the
// same when it is asked for again.
type Commit struct {
	Epoch   record.Epoch
	Offsets []Committable
}

// Committable is the position in one input partition.
type Committable struct {
	Topic     string
	Partition record.Partition
	Next      record.Offset // the first record that is not processed
	Note      string        // stored with the position, and comes back with it; at most 2 KiB
}

// Input is what a Step takes: Open, TakenOver, Fenced, Located, Described, Fetched, Sent, Committed, Surveyed, Called, Tick,
// Flush, Pause, Skip or Stop.
type Input interface{ input() }

// Open is the first input of a task.
type Open struct{}

// TakenOver answers TakeOver. An error that is retryable is tried again.
type TakenOver struct{ Err error }

// Fenced answers Fence. An error that is retryable is tried again.
type Fenced struct {
	Topic string
	Start record.Offset // the oldest offset that is there
	End   record.Offset // the offset behind the newest record of any earlier life
	Err   error

	Tombstones record.Offset  // below it compaction may have taken deletions
	ID         record.TopicID // zero: not known
}

// Located answers Locate. A topic that has no such partition is left out. An error that is retryable is tried
// again.
type Located struct {
	Positions []Position
	Err       error
}

// Position is what is known of one input partition.
type Position struct {
	Topic     string
	Committed record.Offset // NotCommitted: none
	Note      string        // that was stored with Committed
	Start     record.Offset // the oldest offset that is there
	End       record.Offset // the offset behind the newest record
	Pending   record.Offset // how many offsets before End cannot be read yet, because a transaction is open

	Partitions int            // of the topic; 0: not known
	GrownAt    record.Offset  // lower offsets were written when it had fewer
	GrownFrom  int            // how many it had at the first of them
	TopicID    record.TopicID // zero: not known
	ClusterID  string
	Recreated  bool // Committed refers to an earlier topic of this name, whose records are gone
}

// NotCommitted is the committed offset of a partition that has none.
const NotCommitted record.Offset = -1

// Described answers Describe. It may also come unasked, when a topic has got more partitions.
type Described struct {
	Topic      string
	Partitions int
	Err        error
}

// Fetched answers Fetch. The core takes Batches over and calls Release, if there is one, when it is done with
// them. An answer without batches moves no position: a broker may give one at any time. Errors: fault.OffsetOutOfRange;
// *TruncationError; retryable ones are retried after a backoff, others stop the task.
type Fetched struct {
	Topic   string
	Batches [][]byte      // each one or more whole batches, ascending
	End     record.Offset // the offset behind the newest record; of a changelog, behind the newest that can be read
	Stable  record.Offset // behind the newest record that can be read; 0: not known
	Release func()
	Err     error

	// Derived says that other applications write the topic now.
	Derived bool
	// Tombstones is as in Fenced, where compaction has left gaps in what was read of a changelog; else 0.
	Tombstones record.Offset
	// TopicID, unless it is zero, replaces Fetch.TopicID: the input is another topic of the same name from this response on.
	TopicID record.TopicID

	// For Fetch.InKeyOrder.
	Limit record.Offset // the batches from this offset on must be fetched again; 0: none
	Held  bool          // there are no batches, because other tasks must go first
	// The partition counts before and after the last growth that precedes the batches; 0: there is none.
	GrownFrom, GrownTo int
}

// Sent answers Send.
type Sent struct {
	Seq  uint64
	Base record.Offset // of the batch's first record; NoBase where the port cannot tell
	Err  error
}

// NoBase is the offset of a batch that is stored, nobody knows where.
const NoBase record.Offset = -1

// Committed answers Commit. Retryable errors are tried again after a commit interval, others stop the task.
type Committed struct{ Err error }

// Tick says that the time of Wake has come. It may come at any other time too.
type Tick struct{}

// Flush has the task commit what it has done, without waiting for the interval.
type Flush struct{}

// Pause has the task take no more records and run no punctuations, or go on with that. What it did before is sent
// and committed, and its rows can be read.
type Pause struct{ Paused bool }

// Stop asks for a graceful stop.
type Stop struct{}

func (Open) input()      {}
func (TakenOver) input() {}
func (Flush) input()     {}
func (Fenced) input()    {}
func (Located) input()   {}
func (Described) input() {}
func (Fetched) input()   {}
func (Sent) input()      {}
func (Committed) input() {}
func (Tick) input()      {}
func (Pause) input()     {}
func (Stop) input()      {}

// Carry hands effects to the ports; answers go to deliver, once each, on any goroutine. Call, Wake and Stopped
// are left to the caller.
func Carry(p Ports, id ID, e Effects, deliver func(Input)) {
	if e.TakeOver != nil {
		p.TakeOver(id, *e.TakeOver, func(a TakenOver) { deliver(a) })
	}
	for _, f := range e.Fence {
		p.Fence(id, f, func(a Fenced) { deliver(a) })
	}
	if e.Locate != nil {
		p.Locate(id, *e.Locate, func(a Located) { deliver(a) })
	}
	for _, d := range e.Describe {
		p.Describe(id, d, func(a Described) { deliver(a) })
	}
	for _, f := range e.Fetch {
		p.Fetch(id, f, func(a Fetched) { deliver(a) })
	}
	carryEarly(p, id, e)
	for _, s := range e.Send {
		p.Send(id, s, func(a Sent) { deliver(a) })
	}
	if e.Commit != nil {
		p.Commit(id, *e.Commit, func(a Committed) { deliver(a) })
	}
	if e.Survey != nil {
		p.Survey(id, *e.Survey, func(a Surveyed) { deliver(a) })
	}
	for _, t := range e.Trim {
		p.Trim(id, t)
	}
}

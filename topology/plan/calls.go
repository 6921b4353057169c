package plan

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Origin is the input record that something was made of.
type Origin struct {
	Topic  string // "": no input of the task; Offset means nothing then
	Offset record.Offset
	Record *record.Record // what a dead letter is made of; read-only
}

// Call is one try of slow user code, which runs beside the task.
type Call struct {
	ID      uint64 // names it in the answer; no two that run in one life of a task have the same
	Node    *Node
	Attempt int           // 1 for the first try of its record in this life
	Timeout time.Duration // after which the context of Run is to end
	Key     []byte        // of the record, encoded; nil: null. Read-only

	// The position of the input record; Topic is empty where there is none.
	Topic  string
	Offset record.Offset

	// Run calls the user's function, and blocks as long as that. It touches nothing of the task, so any goroutine may call it.
	Run func(ctx context.Context) (result any, err error)
}

// Calling is an Instance whose operators may go on working on a record when Chain.Process has returned.
type Calling interface {
	Instance

	// Calls returns that work; nil where the sub-topology has no such operator.
	Calls() Calls
}

// Calls is the unfinished records of an instance. They are in memory, and from Keep on in stores too, where Instance.Init
// finds them.
type Calls interface {
	// Settle is told the end of whatever has run operators: a record, a punctuation, Init, Finish. Records that it has brought
	// count from now on if it is done, and are forgotten if it is undone.
	Settle(done bool)

	// Start appends the calls to make at now. Each is answered by Ended, once, unless the life ends first.
	Start(now time.Time, calls []Call) []Call

	// Ended takes what the Run of a call returned.
	Ended(now time.Time, id uint64, result any, err error)

	// Finishable reports whether Finish has something to do at now.
	Finishable(now time.Time) bool

	// Finish passes one result on, or gives one record to its error policy. Errors are as those of Chain.Process, but after a
	// *RetryError it keeps the time by itself.
	Finish(now time.Time) error

	// Wake is when Start has something to do by itself, or Finish if finishing; the zero time: never.
	Wake(finishing bool) time.Time

	// Unfinished is how many records there are, and Running for how many of them a call is not answered yet.
	Unfinished() int
	Running() int

	// Full reports whether no further records should come for now.
	Full() bool

	// Unkept reports whether Keep has records to write.
	Unkept() bool

	// Keep brings the stores up to date. It is called in front of every snapshot. An error ends the task.
	Keep() error

	// Oldest is the lowest offset of a topic whose record is unfinished, or next if that is lower.
	Oldest(topic string, next record.Offset) record.Offset

	// Skip has the records for which skipped returns true go to CallRuntime.LetGo, without another call.
	Skip(skipped func(topic string, offset record.Offset) bool)
}

// CallRuntime is a Runtime for operators that make calls.
type CallRuntime interface {
	Runtime

	// Origin names the record that is being processed. Its bytes are valid as long as that lasts.
	Origin() Origin

	// Resume makes o the record that is being processed, until Calls.Finish returns: what fails is about it.
	Resume(o Origin)

	// LetGo writes that record to the dead-letter topic, because somebody has asked for it to be skipped.
	LetGo(n *Node) error

	// CountRetried tells that a call of n failed and is made again.
	CountRetried(n *Node, err error)
}

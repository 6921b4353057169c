package plan

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Origin is the input record from which something was derived.
type Origin struct {
	Topic  string // "": not an input of the task; Offset is meaningless then
	Offset record.Offset
	Record *record.Record // the record for the dead-letter topic; read-only
}

// Call is one attempt of an asynchronous call of user code, which runs outside the task's steps.
type Call struct {
	ID      uint64 // identifies the call in Ended; unique among the running calls of one task attempt
	Node    *Node
	Attempt int           // 1 for the first attempt for its record since the task started
	Timeout time.Duration // the timeout for the context of Run
	Key     []byte        // of the record, encoded; nil: null. Read-only

	// The offset of the input record; Topic is empty if there is none.
	Topic  string
	Offset record.Offset

	// Run calls the user's function, and blocks until it returns. It touches no state of the task, so any goroutine may call it.
	Run func(ctx context.Context) (result any, err error)
}

// Calling is an Instance whose operators may keep working on a record after Chain.Process has returned.
type Calling interface {
	Instance

	// Calls returns that work, or nil if the sub-topology has no such operator.
	Calls() Calls
}

// Calls holds the unfinished records of an instance. They are in memory, and after Keep also in state stores, from which
// Instance.Init reloads them.
type Calls interface {
	// Settle must be called after anything that has run operators: a record, a punctuation, Init or Finish. The records that it
	// added take effect if done is true, and are discarded if it was rolled back.
	Settle(done bool)

	// Start appends the calls to make at now. Each must be reported to Ended exactly once, unless the task attempt ends first.
	Start(now time.Time, calls []Call) []Call

	// Ended receives the result of a call's Run.
	Ended(now time.Time, id uint64, result any, err error)

	// Finishable reports whether Finish has something to do at now.
	Finishable(now time.Time) bool

	// Finish forwards one result, or passes one record to its error policy. Errors are as for Chain.Process, but after a
	// *RetryError it schedules the retry itself.
	Finish(now time.Time) error

	// Wake returns when Start next has work, or Finish if finishing is true. The zero time means never.
	Wake(finishing bool) time.Time

	// Unfinished is the number of records, and Running the number of those with a call in flight.
	Unfinished() int
	Running() int

	// Full reports whether the task should stop reading for now.
	Full() bool

	// Unkept reports whether Keep has records to write.
	Unkept() bool

	// Keep updates the state stores. It is called before every snapshot. An error ends the task.
	Keep() error

	// Oldest is the lowest offset of a topic whose record is unfinished, or next if that is lower.
	Oldest(topic string, next record.Offset) record.Offset

	// Skip passes the records for which skipped returns true to CallRuntime.LetGo, without another call.
	Skip(skipped func(topic string, offset record.Offset) bool)
}

// CallRuntime is a Runtime for operators that make calls.
type CallRuntime interface {
	Runtime

	// Origin returns the record being processed. Its bytes are valid until that processing ends.
	Origin() Origin

	// Resume makes o the record being processed until Calls.Finish returns, so that failures are attributed to it.
	Resume(o Origin)

	// LetGo writes that record to the dead-letter topic, because a user has asked to skip it.
	LetGo(n *Node) error

	// CountRetried counts a call of n that failed and is retried.
	CountRetried(n *Node, err error)
}

package plan

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// TimedRecord is a record of an input of a task by its place, with its event time. The zero value is none.
type TimedRecord struct {
	Topic  string
	Offset record.Offset
	Time   time.Time
}

// Clock is the stream time of a task, and the records that explain it.
type Clock struct {
	StreamTime time.Time // zero: no record has come yet

	// MovedBy is the record that moved stream time to where it is. It is none where that is not known any more, or
	// where the clock did because the inputs were idle.
	MovedBy TimedRecord

	// Ahead is how many records of this life of the task were too far ahead to move stream time, and LastAhead the
	// last of them.
	Ahead     int64
	LastAhead TimedRecord

	// Newest is the highest event time that the task has read. StreamTime, its watermark, is lower while an input holds it back.
	Newest time.Time
	// HeldBy is the input that holds the watermark back, or that records wait for. It is the zero value where none does.
	HeldBy Hold
}

// Hold is an input partition that a task waits for. It may be an input of another task, further upstream.
type Hold struct {
	App       string // that reads it
	Topic     string
	Partition record.Partition
	Reason    HoldReason
}

// HoldReason says why a task waits for an input.
type HoldReason string

// The reasons.
const (
	HoldOldest    HoldReason = "oldest input"    // it has the lowest event time of the inputs that are not idle
	HoldPending   HoldReason = "pending results" // its task still has older results to emit, such as open windows
	HoldTable     HoldReason = "table"           // records of a stream wait until this table is read
	HoldAlignment HoldReason = "alignment"       // the task is far ahead of it, and pauses
)

// Clocked is an Instance that can explain its stream time.
type Clocked interface {
	Instance

	// Clock tells where stream time is and why.
	Clock() Clock
}

// Waiting is an Instance in which something can wait for stream time while no record comes.
type Waiting interface {
	Instance

	// Due is the stream time at which the first of what waits is to be done; false where nothing waits.
	Due() (streamTime time.Time, ok bool, err error)

	// Advance moves stream time on without a record, and does what that makes due. It is to be undone where it ends
	// with an error.
	Advance(streamTime time.Time) error
}

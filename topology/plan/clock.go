package plan

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// TimedRecord identifies an input record of a task, with its event time. The zero value means none.
type TimedRecord struct {
	Topic  string
	Offset record.Offset
	Time   time.Time
}

// Clock is the stream time of a task, and the records that explain it.
type Clock struct {
	StreamTime time.Time // zero: no record has arrived yet

	// MovedBy is the record that last advanced stream time. It is the zero value if that is no longer known, or if the wall clock
	// advanced it because the inputs were idle.
	MovedBy TimedRecord

	// Ahead counts the records since the task started that were too far ahead to advance stream time, and LastAhead is the last
	// of them.
	Ahead     int64
	LastAhead TimedRecord

	// Newest is the highest event time that the task has read. StreamTime, its watermark, is lower while an input holds it back.
	Newest time.Time
	// HeldBy is the input that holds the watermark back, or that records wait for. It is the zero value if there is none.
	HeldBy Hold
}

// Hold is an input partition that a task waits for. It may be an input of another task, further upstream.
type Hold struct {
	App       string // the application that reads it
	Topic     string
	Partition record.Partition
	Reason    HoldReason
}

// HoldReason says why a task waits for an input.
type HoldReason string

// The reasons for a hold.
const (
	HoldOldest    HoldReason = "oldest input"    // it has the lowest event time of the inputs that are not idle
	HoldPending   HoldReason = "pending results" // its task still has older results to emit, such as open windows
	HoldTable     HoldReason = "table"           // records of a stream wait until this table is read
	HoldAlignment HoldReason = "alignment"       // the task is far ahead of it, and pauses
)

// Clocked is an Instance that can explain its stream time.
type Clocked interface {
	Instance

	// Clock returns the stream time, and the reasons for it.
	Clock() Clock
}

// Waiting is an Instance in which timers can wait for stream time while no record arrives.
type Waiting interface {
	Instance

	// Due returns the stream time of the first timer, or false if there is none.
	Due() (streamTime time.Time, ok bool, err error)

	// Advance advances stream time without a record, and fires the timers that become due. If it returns an error, the caller
	// must roll it back.
	Advance(streamTime time.Time) error
}

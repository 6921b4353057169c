package queue

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Delivery is one delivery of a record.
type Delivery struct {
	Offset   record.Offset
	Count    int    // how often the record was delivered, this time included
	Sequence uint64 // counts all deliveries of the queue, from 1
	Pending  int64  // records that the queue had not delivered yet, after this one
}

// Outcome is a worker's acknowledgement of a delivered record.
type Outcome uint8

// The outcomes.
const (
	Ack     Outcome = iota // it is done
	Later                  // deliver it again, after Settlement.Delay
	Working                // restart its ack wait
	Reject                 // give it up now: a dead letter
	Unsent                 // no worker received it: redeliver it at once, and do not count this delivery
)

// Settlement is the outcome of one record. For a record that is done, or not in the stream, it changes nothing, except that an
// Ack under AckUpTo still covers the earlier records.
type Settlement struct {
	Offset  record.Offset
	Outcome Outcome
	Delay   time.Duration // for Later
	Reason  string        // for Reject: it goes into the dead letter
	// Count is Delivery.Count, or 0. Later, Working and Unsent of an earlier delivery than the newest change nothing.
	Count int
}

// Position is a point in a queue: an offset and a delivery sequence.
type Position struct {
	Next     record.Offset // the offset after it, which is JetStream's stream sequence
	Sequence uint64        // of deliveries
	At       time.Time     // when it last moved; zero: not in this term
}

// Out is a record that was delivered, or is delayed, and is not done.
type Out struct {
	Offset record.Offset
	Count  int       // deliveries so far; 0 for one that its header delays
	Since  time.Time // of the newest delivery
	Due    time.Time // when it is delivered (again)
	Holder string    // the last worker that took it, if known; empty while it waits for its next delivery
}

// Hold is why a queue delivers nothing now.
type Hold string

// The reasons, as people read them.
const (
	NotHeld        Hold = ""
	HeldEmpty      Hold = "no record waits"
	HeldNoTaker    Hold = "nobody asks for records"
	HeldPaused     Hold = "it is paused"
	HeldMaxOut     Hold = "as many records are out as it allows"
	HeldDelayed    Hold = "all records that wait are delayed"
	HeldOpen       Hold = "an open transaction stands before the next records"
	HeldPriority   Hold = "priority groups let none of those who ask have a record"
	HeldDeadLetter Hold = "dead letters cannot be written"
)

// Pin identifies the one worker that gets a queue's records. The zero value means that none is pinned.
type Pin struct {
	ID    string
	Since time.Time
}

// Description is a queue at one moment.
type Description struct {
	Name      string
	Config    Config // with the defaults filled in
	Created   time.Time
	Delivered Position // after the newest first delivery
	Floor     Position // all before it is done

	Pending     int64 // exact count of undelivered records, including delayed ones
	Delayed     int   // delayed by their header, up to the cursor
	Out         int   // delivered and not done
	Redelivered int   // of those, delivered more than once
	GivenUp     int64 // since the queue was made
	Waiting     int   // takes
	Bound       bool  // one of them stands for a subscriber of a push consumer
	Losses

	End record.Offset `json:",omitempty"` // up to which Pending counts; only for a share group
	// MemberBusy is the response to stream.DescribeShare's Isolate.
	MemberBusy bool `json:",omitempty"`
	// SnapshotEnd is the offset before which the queue delivers only some records, such as the last of each subject; 0 once it is past those.
	SnapshotEnd record.Offset `json:",omitempty"`

	Pin Pin `json:",omitzero"` // the stream fills it in

	Hold   Hold
	Detail string // more about Hold, such as the error of the dead letters
	Oldest []Out  // the first unfinished records, as many as requested
}

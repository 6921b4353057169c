package stream

import (
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Effects say what must happen after a Step. Appends keep their order; nothing else depends on order.
type Effects struct {
	Replies []Reply
	Load    bool // fence older incarnations and read the rows
	Save    *Save
	Fetch   *Fetch
	Recall  bool          // end the wait of the fetch in flight
	Watch   *Fetch        // a fetch whose batches are not needed
	Read    *Fetch        // a fetch of records that the index has already
	Search  *Fetch        // another such fetch
	Skip    record.Offset // move the end of an empty log there, or fail with fault.ConditionFailed; 0: none
	Appends []Append
	Keep    *Append       // its batches keep their offsets; it fails unless the stream is still a mirror
	Trim    record.Offset // delete the records before it; 0: none
	Buries  []Bury
	Drops   []Drop
	Missed  []MissedBy
	Events  []Event
	Counts  Counts

	Republished  []nats.Message // for core subscribers, in order
	BadSchedules []BadSchedule

	ReadOrigins  []ReadOrigin
	Charges      []Charge
	CopyWarnings []string // about the mirror or the sources, for the log

	Wake time.Time // when the core wants a Tick; zero: never
	Idle bool      // the incarnation may end, and nothing is lost or late
	Stop error     // the incarnation is over
}

// Reply is the response to a Request with what its type names, or with an error.
type Reply struct {
	Req    ReqID
	Answer any
}

// Save requests that rows be stored atomically. A nil Value deletes its row. A save without rows only proves that no newer
// incarnation has started. Sequence rises with each save of an incarnation, from 1: a save that arrives after one with a higher
// number must change nothing.
type Save struct {
	Sequence uint64
	Rows     []state.StateRow // read-only
}

// Fetch requests the batches from an offset on, as soon as there are any below the last stable offset.
type Fetch struct {
	From        record.Offset
	MaxBytes    int  // but at least one batch
	Uncommitted bool // up to the high watermark instead
}

// Append requests that batches be committed after those of all earlier Appends, or rejected. Frame holds state.FrameRoom free
// bytes, then whole batches.
type Append struct {
	Token     uint64
	Frame     []byte
	ExpectEnd *record.Offset // as in partition.Append
}

// Bury requests that records be copied to a dead-letter topic. Records that are no longer in the log are skipped.
type Bury struct {
	Token   uint64
	Queue   string
	Topic   string
	Letters []Letter // ascending

	ShareGroup  string // not empty: the topic is a setting of this group, and the dead letters follow KIP-1191
	CopyRecords bool   // with ShareGroup: they have the key and value of the record
}

// Letter is a dead letter: a record that a queue has given up.
type Letter struct {
	Offset     record.Offset
	Deliveries int
	Reason     string
}

// Drop names records that a share group has given up at the delivery limit, without a dead letter.
type Drop struct {
	Group   string
	Offsets []record.Offset
}

// BadSchedule is a record with the headers of a schedule that will not fire. It was stored before the stream had schedules or past
// the broker's checks, another message has ended it, the stream has too many or cannot store its target, or this node lacks its time zone.
type BadSchedule struct {
	Offset record.Offset
	Err    error
}

// Counts say what has happened since the last Step, for metrics.
type Counts struct {
	Stored, Duplicates, Refused int // proposals
	Retried                     int // appends that were decided again, because another gateway wrote first
	Delivered, Redelivered      int // records; Delivered includes Redelivered
	Settled                     int
	DeadLetters                 int // that were written
	Dropped, Removed            int // as in queue.Losses
	Unrepublished               int // records that match the republish setting, and were dropped
	RepublishGaps               int // starts of republishing, before which an unknown number of records may have been dropped
	Queues                      int // the change in their number
}

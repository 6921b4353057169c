package stream

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Effects say what must happen after a Step. Appends keep their order; nothing else depends on order.
type Effects struct {
	Replies []Reply
	Load    bool // fence older lives and read the rows
	Save    *Save
	Fetch   *Fetch
	Recall  bool // end the wait of the fetch that is under way
	Appends []Append
	Trim    record.Offset // delete the records before it; 0: none
	Buries  []Bury
	Counts  Counts

	Wake time.Time // when the core wants a Tick; zero: never
	Idle bool      // the life may end, and nothing is lost or late
	Stop error     // the life is over
}

// Reply answers a Request with what its type names, or with an error.
type Reply struct {
	Req    ReqID
	Answer any
}

// Save asks for rows to be stored, all or none. A nil Value deletes its row. It may have no rows, and then only proves that no
// newer life has begun. Sequence rises with each save of a life, from 1: a save that arrives behind one with a higher number must
// change nothing.
type Save struct {
	Sequence uint64
	Rows     []state.StateRow // read-only
}

// Fetch asks for the batches from an offset on, as soon as there are any below the last stable offset.
type Fetch struct {
	From     record.Offset
	MaxBytes int // but at least one batch
}

// Append asks for batches to be committed behind those of all earlier Appends, or refused. Frame holds state.FrameRoom bytes of
// room, then whole batches.
type Append struct {
	Token     uint64
	Frame     []byte
	ExpectEnd *record.Offset // as in partition.Append
}

// Bury asks for copies of records to be written to a topic of dead letters. Records that the log has lost are left out.
type Bury struct {
	Token   uint64
	Queue   string
	Topic   string
	Letters []Letter // ascending
}

// Letter is a record that a queue has given up.
type Letter struct {
	Offset     record.Offset
	Deliveries int
	Reason     string
}

// Counts say what has happened since the last Step, for metrics.
type Counts struct {
	Stored, Duplicates, Refused int // proposals
	Retried                     int // appends that were decided again, because another door wrote first
	Delivered, Redelivered      int // records; the second are among the first
	Settled                     int
	DeadLetters                 int // that were written
	Queues                      int // how many more there are, or fewer
}

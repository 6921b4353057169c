package stream

import (
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// ShareGroup names a share group (KIP-932) and has its current settings, which each request applies to the group's queue.
type ShareGroup struct {
	ID       string
	Settings queue.ShareSettings
	Defaults queue.ShareSettings // a queue that another client has created takes only the settings that differ from these
	Version  uint64              // of the metadata, so that a delayed request does not restore older settings
}

// DescribeShare requests the queue.Description of a group's queue. Error: fault.UnknownQueue.
type DescribeShare struct {
	Group ShareGroup
	// Isolate, if set, is a holder that is about to get a last delivery from another partition. See isolation.go.
	Isolate string
}

// OpenShare creates a group's queue if it is missing, and responds with its queue.Description once that is durable. Errors:
// fault.InvalidConfig, fault.PolicyViolation.
type OpenShare struct {
	Group ShareGroup
	From  record.Offset // where it starts, or at the log start if that is later
	Reset bool          // an existing queue restarts there too
}

// Reserve waits, in turn with takes, until a group's queue has records, and responds with Reserved. The caller then reads the log,
// and sends Acquire. Until then, or for reservationTime, other workers wait, since they would read the same batches. Errors: those of
// Take, and fault.InvalidConfig.
type Reserve struct {
	Group   ShareGroup
	Records int
	Wait    time.Duration
}

// Reserved is the response to Reserve. It is zero if the wait ended without records.
type Reserved struct {
	Reservation uint64
	From        record.Offset
	Bytes       int  // an estimate of the log that holds the requested records
	Committed   bool // the read must omit open and aborted transactions
}

// Acquire ends a reservation, and locks records among those that were read, if any. The response is Acquired.
type Acquire struct {
	Group    ShareGroup
	Reserved Reserved
	Bytes    int  // of the batches
	First    bool // the response to the member has no record yet
	Isolated bool // the member was busy in no other partition
	queue.Acquisition
}

// Acquired is the response to Acquire.
type Acquired struct {
	Ranges       []queue.Acquired
	LockDuration time.Duration
	Last         bool // Ranges is a last delivery, so the response must get no other record
	Deferral     Deferral
}

// Acknowledge reports the outcomes of a holder's records, and responds with Acknowledged once they are durable. Errors:
// fault.UnknownQueue, and those of queue.Queue.Acknowledge.
type Acknowledge struct {
	Group   ShareGroup
	Holder  string
	Ranges  []queue.Acknowledgement
	Release bool // afterwards, even after an error, release the holder's other records
}

// Acknowledged is the response to Acknowledge.
type Acknowledged struct{ LockDuration time.Duration }

package partition

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Transaction stands beside the transactional batch of an Append. The first batch that a transaction brings to a
// partition waits, and all of its producer behind it, until the coordinator has said that it knows of the partition: else
// no marker would ever come. With Add the coordinator is asked to note the partition (KIP-890), without whether it has.
type Transaction struct {
	ID       string
	Add      bool
	ClientID string
}

// Enlist asks the coordinator of a transactional id about this partition; the answer comes back as Enlisted.
type Enlist struct {
	Token uint64
	Transaction
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
	Deadline time.Time
}

// Enlisted answers an Enlist effect.
type Enlisted struct {
	Token uint64
	Err   error
}

// Mark asks for a marker to be appended. Only the leader does it. The reply comes when it is committed, and applied where
// there is a Machine. To ask again is no fault. Errors: fault.InvalidProducerEpoch where the producer has gone on to a newer
// epoch, fault.TransactionCoordinatorFenced where a newer coordinator has written; with ByHand fault.InvalidTransactionState
// where the producer has no open transaction of that epoch.
type Mark struct {
	Req      ReqID
	Marker   record.Marker
	ByHand   bool
	Deadline time.Time
}

func (Enlisted) input() {}
func (Mark) input()     {}

package txn

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// ReqID pairs a request with its Reply. The shell gives a new one, above 0, to each request of one life.
type ReqID uint64

// Input is one thing that happened to a transactional id: a request, the end of an effect, or time passing.
type Input interface{ input() }

// Request is an Input that comes from outside. Numbered returns it with a number, which its Reply carries.
//
// One with a Deadline may wait until then; zero is for ever. It ends with fault.ConcurrentTransactions where the
// transaction before was still ending, and with fault.CoordinatorNotAvailable where the log or a producer id kept it
// waiting: it may have taken effect then. Both say: ask again.
type Request interface {
	Input
	Numbered(r ReqID) Request
}

// Producer is a producer id in one of its epochs.
type Producer struct {
	ID    record.ProducerID
	Epoch record.ProducerEpoch
}

// nobody is the Producer of an id that has none.
var nobody = Producer{record.NoProducer, -1}

// Init gives the transactional id to the asker, and is answered with a Producer when what was open has been aborted. Who
// had the id before is fenced. Has is what the asker had, to go on after a fault (KIP-360), or has record.NoProducer.
// Timeout is how long each of its transactions may stay open.
//
// Errors: fault.InvalidTransactionTimeout, fault.ProducerFenced, fault.InvalidRequest for what CheckID refuses.
type Init struct {
	Req      ReqID
	Has      Producer
	Timeout  time.Duration
	ClientID string
	Deadline time.Time
}

// Add notes partitions of the open transaction, and begins one where none is open; answered with nothing. With OnlyVerify
// nothing is noted. Bump says that the producer speaks transaction version 2, which spares most writes. The caller has
// checked that the partitions exist.
//
// Errors: fault.ProducerFenced, fault.InvalidProducerIDMapping, fault.InvalidTransactionState for what OnlyVerify does not
// find, fault.PolicyViolation beyond Settings.MaxPartitions, fault.InvalidRequest.
type Add struct {
	Req        ReqID
	Producer   Producer
	Partitions []TopicPartition
	OnlyVerify bool
	Bump       bool
	ClientID   string
	Deadline   time.Time
}

// End commits or aborts the open transaction. It is answered when the log has the decision, with the Producer of the next
// transaction. With Bump the epoch ends with the transaction (version 2, KIP-890), and an empty one may be aborted. To ask
// again is no fault.
//
// Errors: fault.ProducerFenced, fault.InvalidProducerIDMapping, fault.InvalidTransactionState.
type End struct {
	Req      ReqID
	Producer Producer
	Commit   bool
	Bump     bool
	Await    bool // with Bump: answer when the markers are written
	Deadline time.Time
}

// Abort aborts the open transaction and fences its producer; answered with nothing when the markers are written. Errors:
// fault.TransactionalIDNotFound, fault.InvalidTransactionState where none is open.
type Abort struct {
	Req      ReqID
	Deadline time.Time
}

// Describe asks what the id is; answered at once by a Row, whose Partitions are those that wait for a marker. Error:
// fault.TransactionalIDNotFound.
type Describe struct{ Req ReqID }

// Expire asks for the id to be forgotten if nobody has used it for Settings.Expiry. It has no reply.
type Expire struct{}

// Appended says how the Append of the same token ended: nil when it is committed.
type Appended struct {
	Token uint64
	Err   error
}

// Allocated answers Effects.Allocate with a producer id that nobody ever had.
type Allocated struct {
	ID  record.ProducerID
	Err error
}

// Marked says how the Mark of the same token ended. The partition is done with after nil, fault.InvalidProducerEpoch and
// fault.UnknownTopicOrPartition, which must therefore mean that the topic was deleted, not that a member has yet to hear of
// it. fault.TransactionCoordinatorFenced ends the coordinator. After any other error the marker is asked for again.
type Marked struct {
	Token uint64
	Err   error
}

// Tick says that the time named by Effects.Wake has come. The shell also gives one after NewCoordinator, to begin.
type Tick struct{}

func (Init) input()      {}
func (Add) input()       {}
func (End) input()       {}
func (Abort) input()     {}
func (Describe) input()  {}
func (Expire) input()    {}
func (Appended) input()  {}
func (Allocated) input() {}
func (Marked) input()    {}
func (Tick) input()      {}

// Numbered implements Request.
func (in Init) Numbered(r ReqID) Request { in.Req = r; return in }

// Numbered implements Request.
func (in Add) Numbered(r ReqID) Request { in.Req = r; return in }

// Numbered implements Request.
func (in End) Numbered(r ReqID) Request { in.Req = r; return in }

// Numbered implements Request.
func (in Abort) Numbered(r ReqID) Request { in.Req = r; return in }

// Numbered implements Request.
func (in Describe) Numbered(r ReqID) Request { in.Req = r; return in }

// Numbered implements Request; there is no Reply.
func (in Expire) Numbered(ReqID) Request { return in }

package txn

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// ReqID pairs a request with its Reply. The shell assigns a new id, above 0, to each request of one incarnation.
type ReqID uint64

// Input is one event for a transactional id: a request, the result of an effect, or time passing.
type Input interface{ input() }

// Request is an Input that comes from outside. Numbered returns it with a number, which its Reply carries.
//
// A request with a Deadline may wait until then; zero means forever. It fails with fault.ConcurrentTransactions if the previous
// transaction was still ending, and with fault.CoordinatorNotAvailable if it was waiting for the log or for a producer id; it may
// have taken effect then. Both errors are retriable.
type Request interface {
	Input
	Numbered(r ReqID) Request
}

// Producer is a producer id in one of its epochs.
type Producer struct {
	ID    record.ProducerID
	Epoch record.ProducerEpoch
}

// noProducer is the Producer of an id that has none.
var noProducer = Producer{record.NoProducer, -1}

// Init assigns the transactional id to the caller, and responds with a Producer once any open transaction is aborted. The
// previous owner is fenced. Has is the caller's previous producer id and epoch, to continue after an error (KIP-360), or has
// record.NoProducer. Timeout is the transaction timeout.
//
// Errors: fault.InvalidTransactionTimeout, fault.ProducerFenced, fault.InvalidRequest for what CheckID rejects.
type Init struct {
	Req      ReqID
	Has      Producer
	Timeout  time.Duration
	ClientID string
	Deadline time.Time
}

// Add adds partitions to the open transaction, and begins a transaction if none is open; the response is empty. With OnlyVerify
// nothing is added. Bump means that the producer uses transaction version 2, which saves most writes. The caller has checked that
// the partitions exist.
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

// End commits or aborts the open transaction. It responds with the Producer of the next transaction, once the log has the
// decision. With Bump the producer epoch is bumped (version 2, KIP-890), and an empty transaction may be aborted. It is safe to
// retry.
//
// Errors: fault.ProducerFenced, fault.InvalidProducerIDMapping, fault.InvalidTransactionState.
type End struct {
	Req      ReqID
	Producer Producer
	Commit   bool
	Bump     bool
	Await    bool // with Bump: respond once the markers are written
	Deadline time.Time
}

// Abort aborts the open transaction and fences its producer; the empty response comes once the markers are written. Errors:
// fault.TransactionalIDNotFound, fault.InvalidTransactionState where none is open.
type Abort struct {
	Req      ReqID
	Deadline time.Time
}

// Describe requests the state of the id. The response comes at once: a Row, whose Partitions are those that still need a marker.
// Error: fault.TransactionalIDNotFound.
type Describe struct{ Req ReqID }

// Expire deletes the id if it has been unused for Settings.Expiry. It has no reply.
type Expire struct{}

// Appended is the result of the Append with the same token: nil once it is committed.
type Appended struct {
	Token uint64
	Err   error
}

// Allocated is the response to Effects.Allocate: a producer id that was never used.
type Allocated struct {
	ID  record.ProducerID
	Err error
}

// Marked is the result of the Mark with the same token. The partition is finished after nil, fault.InvalidProducerEpoch and
// fault.UnknownTopicOrPartition. The last must therefore mean that the topic was deleted, not that a node has stale metadata.
// fault.TransactionCoordinatorFenced stops the coordinator. After any other error the marker is retried.
type Marked struct {
	Token uint64
	Err   error
}

// Tick says that the time named by Effects.Wake has come. The shell also delivers one after NewCoordinator, to start it.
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

package partition

import (
	"time"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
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

// Enlisted answers an Enlist effect. An error is the answer to the batches that waited, as it is.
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

// transactional is what a pending request has beside its frame: the transaction of a batch, or the Mark of a marker.
type transactional struct {
	Transaction
	enlisted bool // the coordinator knows of the partition, and no marker has come since
	mark     *Mark
}

// marks reports whether the request is for a marker.
func (p *pending) marks() bool { return p.txn != nil && p.txn.mark != nil }

func (r *Replica) onMark(in Mark) {
	p := pending{
		req: in.Req, acks: -1, epoch: record.NoEpoch, entry: state.EntryRecords, deadline: in.Deadline, txn: &transactional{mark: &in},
	}
	if m := in.Marker; m.Producer < 0 || m.Epoch < 0 {
		r.refusePending(p, fault.New(fault.InvalidRequest, "producer %d, epoch %d can have no transaction", m.Producer, m.Epoch).
			WithHint("name a producer id and an epoch, both 0 or more"))
		return
	}
	p.frame = in.Marker.Frame(state.FrameRoom, r.wallMs())
	r.enqueue(p, nil)
}

// checkMarker is checkRecords for a marker.
func (r *Replica) checkMarker(p pending) (settled bool, err error) {
	m := p.txn.mark
	index, done, err := r.producers.CheckMarker(m.Marker, m.ByHand)
	switch {
	case err != nil:
	case done:
		r.repeated(p, waiter{req: p.req, index: index, base: segment.NoOffset, stampMs: -1, deadline: p.deadline})
	default:
		r.void(m.Marker)
	}
	return done, err
}

// checkTransactional refuses a batch that cannot belong to a transaction. Only the rows of a machine need no sequence.
func (r *Replica) checkTransactional(p pending, b record.Batch) error {
	switch {
	case p.txn == nil:
		return fault.New(fault.InvalidTransactionState, "a transactional batch for %s came without a transactional id", r.cfg.Name).
			WithHint("name the transactional id in the request")
	case b.ProducerID() < 0 || b.ProducerEpoch() < 0 || b.BaseSequence() < 0 && r.cfg.Machine == nil:
		return fault.New(fault.InvalidRecord, "a transactional batch of producer %d, epoch %d, sequence %d",
			b.ProducerID(), b.ProducerEpoch(), b.BaseSequence()).WithHint("ask for a producer id first, and number the records from 0")
	}
	return nil
}

// lastStable is the first offset that readers of committed records may not see.
func (r *Replica) lastStable() record.Offset {
	return max(r.producers.Stable(r.commitEnd), r.tail.LogStart)
}

// transacts reports whether entries hold a batch or the marker of a transaction.
func transacts(entries []state.Entry) bool {
	for _, e := range entries {
		for rest := e.Payload(); e.Type == state.EntryRecords && len(rest) > 0; {
			b, next, err := record.Next(rest)
			if err != nil || b.Transactional() {
				return true
			}
			rest = next
		}
	}
	return false
}

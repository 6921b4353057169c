package partition

import (
	"time"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Transaction accompanies the transactional batch of an Append. The first batch of a transaction in a partition waits, with all
// later batches of its producer, until the coordinator confirms that the partition is in the transaction; otherwise no marker
// would ever come. With Add the coordinator is asked to add the partition (KIP-890); without Add, only to verify it.
type Transaction struct {
	ID       string
	Add      bool
	ClientID string
}

// Enlist queries the coordinator of a transactional id about this partition; the response comes back as Enlisted.
type Enlist struct {
	Token uint64
	Transaction
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
	Deadline time.Time
}

// Enlisted is the response to an Enlist effect. An error is passed unchanged to the batches that waited.
type Enlisted struct {
	Token uint64
	Err   error
}

// Mark requests that the leader append a transaction marker. The reply comes when the marker is committed, and applied if there
// is a Machine. It is safe to retry. Errors: fault.InvalidProducerEpoch if the producer has a newer epoch;
// fault.TransactionCoordinatorFenced if a newer coordinator has written; with ByHand, fault.InvalidTransactionState if the
// producer has no open transaction of that epoch.
type Mark struct {
	Req      ReqID
	Marker   record.Marker
	ByHand   bool
	Deadline time.Time
}

func (Enlisted) input() {}
func (Mark) input()     {}

// transactional is what a pending request carries in addition to its frame: the transaction of a batch, or the Mark of a marker.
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
		r.rejectEnded(m.Marker)
	}
	return done, err
}

// checkTransactional rejects a batch that cannot belong to a transaction. Only the rows of a machine need no sequence number.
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

// lastStable is the last stable offset: the first offset that read_committed consumers may not see.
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

package producer

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// MaxOpen bounds the open transactions of a partition, whose producers are never forgotten. MaxAborted bounds the aborted ones
// that still have records in its log: 32 MB of memory, and about 5 MB of a snapshot. At either limit no further transaction
// begins.
const (
	MaxOpen    = MaxProducers / 2
	MaxAborted = 1 << 20
)

// transacting is the transaction state of a producer. It outlives the producer's epochs.
type transacting struct {
	ever        bool // it has written a transactional batch or a marker; else the rest is zero
	open        bool
	first       record.Offset // of the open transaction
	coordinator record.Epoch  // the highest coordinator epoch that has written a marker, or record.NoEpoch
}

// opened is a transaction without a marker.
type opened struct {
	id    record.ProducerID
	first record.Offset
}

// Stable returns the last stable offset of a log that is committed up to end: the first offset of the oldest open
// transaction, or end.
func (s *State) Stable(end record.Offset) record.Offset {
	if len(s.open) == 0 {
		return end
	}
	return min(end, s.open[0].first)
}

// OpenTransactions counts the transactions without a marker, as MaxOpen bounds them.
func (s *State) OpenTransactions() int { return len(s.open) }

// Aborts returns the aborted transactions as of now, without a copy.
func (s *State) Aborts() Aborts { return s.aborts }

// ForgetAborted forgets the aborted transactions whose marker lies below an offset: no record of theirs can be read any more.
func (s *State) ForgetAborted(below record.Offset) {
	switch n := s.aborts.reaching(below); {
	case n == 0:
	case 2*n >= len(s.aborts.list): // let the memory go
		s.aborts.list = append([]abort(nil), s.aborts.list[n:]...)
	default:
		s.aborts.list = s.aborts.list[n:]
	}
}

// Continues reports whether a transactional batch belongs to a transaction that is open in this partition, counting pending
// entries. Any other batch would begin a transaction, which the coordinator must know of first.
func (s *State) Continues(b record.Batch) bool {
	p, _ := s.get(b.ProducerID())
	return p.txn.open && p.epoch == b.ProducerEpoch()
}

// CheckBegin checks whether a producer may begin a transaction. Errors: fault.ThrottlingQuotaExceeded at MaxOpen,
// fault.PolicyViolation at MaxAborted, fault.ConcurrentTransactions while a transaction of an older epoch is open. The last is
// retriable: the marker may have gone to a newer leader that this one does not know of.
func (s *State) CheckBegin(id record.ProducerID) error {
	switch p, _ := s.get(id); {
	case p.txn.open:
		return fault.New(fault.ConcurrentTransactions, "the transaction of producer %d epoch %d is still open here, from offset %d",
			id, p.epoch, p.txn.first).WithHint("try again; if it stays so, abort, which ends both")
	case len(s.open) >= MaxOpen:
		return fault.New(fault.ThrottlingQuotaExceeded, "%d transactions are open in this partition already", len(s.open)).
			WithHint("try again when some have ended")
	case s.aborts.Len() >= MaxAborted:
		return fault.New(fault.PolicyViolation, "the log of this partition holds %d aborted transactions already", s.aborts.Len()).
			WithHint("delete old records or shorten the retention of the topic, and find out why so many abort")
	}
	return nil
}

// CheckMarker checks whether a marker may be appended. A marker that has already taken effect must not be: then done is true, and
// index is an entry at or after the original marker, or 0 if that came from a snapshot. Errors: fault.InvalidProducerEpoch,
// fault.TransactionCoordinatorFenced, and with byHand fault.InvalidTransactionState.
//
// Only a marker with a bumped epoch can be recognized as a duplicate. Any other marker is appended even if no transaction is
// open: its commit proves that this table was current.
func (s *State) CheckMarker(m record.Marker, byHand bool) (index uint64, done bool, err error) {
	p, known := s.get(m.Producer)
	repeated := known && m.Bumped && m.Epoch == p.epoch
	switch {
	case known && m.Epoch < p.epoch, repeated && p.txn.open: // what is open is the next transaction (KAFKA-19446)
		return 0, false, fault.New(fault.InvalidProducerEpoch, "a marker of producer %d with epoch %d comes late, epoch %d has written here",
			m.Producer, m.Epoch, p.epoch).WithHint("its transaction has ended here already")
	case byHand && (!p.txn.open || m.Epoch != p.epoch):
		return 0, false, fault.New(fault.InvalidTransactionState, "producer %d has no open transaction of epoch %d here",
			m.Producer, m.Epoch).WithHint("describe the producers of the partition")
	case byHand:
	case p.txn.ever && m.CoordinatorEpoch < p.txn.coordinator:
		return 0, false, fault.New(fault.TransactionCoordinatorFenced, "a marker of coordinator epoch %d for producer %d, %d has written here",
			m.CoordinatorEpoch, m.Producer, p.txn.coordinator).WithHint("a newer coordinator has taken over: stop")
	case repeated:
		return p.index, true, nil
	}
	return 0, false, nil
}

// transact updates the transaction state of a batch's producer.
//
// Log compaction empties only decided batches, and a marker only when no aborted record is left before it. So an emptied batch
// opens no transaction, and an emptied marker ends a transaction like a commit. aborted is true for any other abort.
func (t *transacting) transact(b record.Batch) (aborted bool) {
	if !t.ever {
		*t = transacting{ever: true, coordinator: record.NoEpoch}
	}
	if !b.Control() {
		if !t.open && b.Count() > 0 {
			t.open, t.first = true, b.BaseOffset()
		}
		return false
	}
	t.open, t.first = false, 0
	if b.Count() == 0 {
		return false
	}
	m, err := b.Marker()
	if err != nil {
		return true // not known to be a commit
	}
	t.coordinator = max(t.coordinator, m.CoordinatorEpoch)
	return !m.Commit
}

// track updates the lists of open and of aborted transactions after a committed batch.
func (s *State) track(b record.Batch, before, after transacting, aborted bool) {
	switch {
	case !before.open && after.open:
		s.open = append(s.open, opened{b.ProducerID(), after.first})
	case before.open && !after.open:
		i, _ := slices.BinarySearchFunc(s.open, before.first, func(o opened, first record.Offset) int { return cmp.Compare(o.first, first) })
		s.open = slices.Delete(s.open, i, i+1)
		if aborted {
			t := record.Aborted{Producer: b.ProducerID(), First: before.first, Last: b.BaseOffset()}
			s.aborts.list = append(s.aborts.list, abort{t, s.Stable(t.Last + 1)})
		}
	}
}

package atomicwrite

// The last stable offsets of a topic can split a committed transaction: its markers reach the partitions one by one, and in one of them
// an older open transaction may hide it. Cut finds ends that split no statement. It takes no lock, and so delays no writer:
//
//  1. The caller pins some ends. Then the high watermarks are listed. A transaction with a record before the ends was committed by the
//     time of the pin, so all its records are before those watermarks. If they equal the ends, nothing is split.
//  2. Otherwise the batches up to the watermarks are read, starting at the first ends that were pinned. A transaction is suspect if it
//     has a record from the ends on, and may have one before them. One that a later round meets for the first time has none before
//     the first ends, so all of it is known.
//  3. A suspect is cleared if its coordinator says that it is still open, or that it belongs to no Writer.
//  4. If one remains, the caller pins later ends.
//
// Example: T writes offset 4 of partition 0 and offset 7 of partition 1. A reader pins 6 and 7, between T's markers. It finds T at 7,
// and T is not open. So it pins 6 and 9. U has written offset 6 of partition 0 meanwhile, but has nothing before those ends.

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// cutTimeout is how long Cut searches after the first pin.
	cutTimeout = 2 * time.Second
	// maxStrangers bounds the producers that a Writer remembers to be no Writer's.
	maxStrangers = 4096
)

var stableBackoff = backoff.Policy{Min: time.Millisecond, Max: 50 * time.Millisecond}

// transaction names one of a Writer, whose epoch rises at each end.
type transaction struct {
	producer record.ProducerID
	epoch    record.ProducerEpoch
}

func transactionOf(b record.Batch) transaction { return transaction{b.ProducerID(), b.ProducerEpoch()} }

// footprint is where a transaction has batches.
type footprint struct {
	partial     bool // it may have others before the first ends
	first, last map[record.Partition]record.Offset
}

func (f *footprint) maySpan(ends Ends) bool {
	before, after := f.partial, false
	for p := range f.first {
		before, after = before || f.first[p] < ends[p], after || f.last[p] >= ends[p]
	}
	return before && after
}

// cutSearch is one call of Cut.
type cutSearch struct {
	*Writer
	topic broker.Topic
	read  Ends // nil before the first round
	met   map[transaction]*footprint
}

// Cut calls pin until the last stable offsets that it returns split no statement, and reports whether they do so within cutTimeout.
// Errors: those of pin and of ctx.
func (w *Writer) Cut(ctx context.Context, topic broker.Topic, pin func() ([]record.Offset, error)) (whole bool, _ error) {
	ends, err := pin()
	if err != nil {
		return false, err
	}
	limited, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	s := cutSearch{Writer: w, topic: topic, met: map[transaction]*footprint{}}
	for round := 0; err == nil; round++ {
		if s.isWhole(limited, ends) {
			return true, nil
		}
		if stableBackoff.Wait(limited, round) != nil {
			return false, context.Cause(ctx)
		}
		ends, err = pin()
	}
	return false, err
}

// isWhole is steps 1 to 3. It is false also if a partition or a coordinator does not respond.
func (s *cutSearch) isWhole(ctx context.Context, ends Ends) bool {
	if err := s.readOn(ctx, ends); err != nil {
		s.read = nil
		clear(s.met)
		return false
	}
	suspects := map[transaction]bool{}
	for t, f := range s.met {
		if f.maySpan(ends) && !s.isStranger(t.producer) {
			suspects[t] = true
		}
	}
	if len(suspects) > 0 {
		s.clearSuspects(ctx, suspects)
	}
	return len(suspects) == 0
}

func (s *cutSearch) readOn(ctx context.Context, ends Ends) error {
	isFirst := s.read == nil
	if isFirst {
		s.read = slices.Clone(ends)
	}
	return s.readSince(ctx, s.topic, s.read, func(p record.Partition, b record.Batch) error {
		if !b.Transactional() || b.Control() {
			return nil
		}
		f := s.met[transactionOf(b)]
		if f == nil {
			f = &footprint{partial: isFirst, first: map[record.Partition]record.Offset{}, last: map[record.Partition]record.Offset{}}
			s.met[transactionOf(b)] = f
		}
		if _, has := f.first[p]; !has {
			f.first[p] = b.BaseOffset()
		}
		f.last[p] = b.BaseOffset()
		return nil
	})
}

// clearSuspects is step 3.
func (w *Writer) clearSuspects(ctx context.Context, suspects map[transaction]bool) {
	by, _ := ctx.Deadline()
	all, _ := broker.Await(ctx, func(done func([]broker.DescribedTransaction)) {
		w.port.ListTransactions(w.who, by, func(all []broker.DescribedTransaction, _ error) { done(all) })
	})
	for _, d := range all {
		maps.DeleteFunc(suspects, func(t transaction, _ bool) bool {
			switch {
			case d.Err != nil || d.Producer != t.producer:
				return false
			case !strings.HasPrefix(d.ID, idPrefix):
				w.addStranger(t.producer)
				return true
			}
			return d.State == "Ongoing" && d.Epoch == t.epoch
		})
	}
}

func (w *Writer) isStranger(id record.ProducerID) bool {
	_, is := w.strangers.Load(id)
	return is
}

func (w *Writer) addStranger(id record.ProducerID) {
	if w.strangersAdded.Add(1)%maxStrangers == 0 {
		w.strangers.Clear()
	}
	w.strangers.Store(id, true)
}

// CheckRead returns ErrConflict if a transaction has a record from some last stable offsets on. Otherwise those hide nothing that was
// committed when they were listed, and split no transaction.
func (w *Writer) CheckRead(ctx context.Context, topic broker.Topic, read Ends) error {
	return w.readSince(ctx, topic, slices.Clone(read), func(_ record.Partition, b record.Batch) error {
		if b.Transactional() && !b.Control() {
			return ErrConflict
		}
		return nil
	})
}

// Settle waits until the last stable offsets follow all that was committed before the call. Error: ErrLocked.
func (w *Writer) Settle(ctx context.Context, topic broker.Topic) error {
	ends, err := w.ends(ctx, topic, false)
	if err != nil {
		return err
	}
	return w.AwaitStable(ctx, topic, ends, lockTimeout)
}

// SettledCut returns ends that split no statement, and follow all that was committed before the call. Errors: ErrConflict, ErrLocked.
func (w *Writer) SettledCut(ctx context.Context, topic broker.Topic) (ends Ends, err error) {
	if err := w.Settle(ctx, topic); err != nil {
		return nil, err
	}
	whole, err := w.Cut(ctx, topic, func() (_ []record.Offset, err error) {
		ends, err = w.ends(ctx, topic, true)
		return ends, err
	})
	if err == nil && !whole {
		err = ErrConflict
	}
	return ends, err
}

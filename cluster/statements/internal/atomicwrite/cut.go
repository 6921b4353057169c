package atomicwrite

// The last stable offsets of a topic can split a committed transaction: its markers reach the partitions one by one, and in one of them
// an older open transaction may hide it. Cut finds ends that split no statement. It takes no lock, and so delays no writer:
//
//  1. The caller pins some ends. Then the high watermarks are listed. A transaction with a record before the ends was committed by the
//     time of the pin, so all its records are before those watermarks. If they equal the ends, nothing is split.
//  2. Otherwise the partitions tell their producers. If no Writer has recently ended a transaction, nothing is split.
//  3. Where one has, and this node has not looked since, the batches are read, starting at the first ends that were pinned.
//  4. A statement is suspect if it has a record from the ends on, may have one before them, and is committed. So is one that is open
//     in one partition and has ended in another. If there is a suspect, the caller pins later ends.
//
// Example: T writes offset 4 of partition 0 and offset 7 of partition 1. A reader pins 6 and 7, between T's markers. It finds T at 7,
// and a marker of T in partition 0. So it pins 6 and 9. U has written offset 6 of partition 0 meanwhile, but has nothing before those ends.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	state "github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// cutTimeout is how long Cut searches after the first pin.
	cutTimeout = 2 * time.Second
	// readTimeout is how long a round reads. Later ends may make the rest needless.
	readTimeout = 250 * time.Millisecond
	// recent is how long a statement may stay hidden: four times the default limit of a transaction's timeout.
	recent = time.Hour
)

var stableBackoff = backoff.Policy{Min: time.Millisecond, Max: 50 * time.Millisecond}

// Verdict is what Cut has found out about the last ends.
type Verdict struct {
	Split bool  // a statement may be on both sides
	Doubt error // why the search is incomplete, or has taken an unknown producer for a Writer; or nil
}

// hiddenTopic is what a search leaves for the next. It is immutable.
type hiddenTopic struct {
	id         record.TopicID
	partitions []hidden
}

// cutSearch is one call of Cut.
type cutSearch struct {
	*Writer
	topic      broker.Topic
	partitions []hidden // nil before the first round, and after an incomplete one
	first      []epochs // of the round that has set partitions
	verdict    Verdict
}

// Cut calls pin until the last stable offsets that it returns split no statement, or for cutTimeout. Errors: those of pin and of ctx.
func (w *Writer) Cut(ctx context.Context, topic broker.Topic, pin func() ([]record.Offset, error)) (Verdict, error) {
	ends, err := pin()
	limited, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	s := cutSearch{Writer: w, topic: topic}
	for round := 0; err == nil; round++ {
		if err := s.examine(limited, ends); err != nil {
			s.partitions, s.verdict.Doubt = nil, cmp.Or(s.verdict.Doubt, err)
		} else if !s.verdict.Split {
			return Verdict{}, nil
		}
		if stableBackoff.Wait(limited, round) != nil {
			return s.verdict, context.Cause(ctx)
		}
		ends, err = pin()
	}
	return Verdict{}, err
}

// examine is one round. The verdict stays as it was if the partitions do not tell their ends.
func (s *cutSearch) examine(ctx context.Context, ends Ends) error {
	highWatermarks, err := s.ends(ctx, s.topic, false)
	if err != nil {
		return err
	}
	if slices.Equal(highWatermarks, ends) {
		s.verdict = Verdict{}
		return nil
	}
	producers, err := s.recentlyBumped(ctx, len(ends))
	if err != nil {
		s.verdict.Split = true // something is hidden, and nobody says whose it is
		return err
	}
	writers, doubt := s.withoutStrangers(ctx, producers...)
	if !slices.ContainsFunc(writers, func(all []state.Active) bool { return len(all) > 0 }) {
		s.verdict = Verdict{}
		return nil
	}
	if s.partitions == nil {
		s.begin(ends, writers)
	}
	err = s.readOn(ctx, writers)
	s.remember()
	s.verdict = Verdict{Split: err != nil || s.hasSuspect(ends, writers), Doubt: doubt} // what is unread may have a suspect
	return err
}

// recentlyBumped returns, by partition, the states of the producers that have recently ended a transaction in the topic as a Writer
// does: with a new epoch.
func (s *cutSearch) recentlyBumped(ctx context.Context, count int) ([][]state.Active, error) {
	partitions := make([]record.Partition, count)
	for p := range partitions {
		partitions[p] = record.Partition(p)
	}
	all, err := s.producersOf(ctx, s.topic, partitions...)
	if err != nil {
		return nil, err
	}
	bumped, sinceMs := map[record.ProducerID]bool{}, time.Now().Add(-recent).UnixMilli()
	for _, producers := range all {
		for _, a := range producers {
			if a.Epoch > 0 && a.CoordinatorEpoch != record.NoEpoch && (a.Open >= 0 || a.Last == record.NoSequence) && a.LastMs > sinceMs {
				bumped[a.ID] = true
			}
		}
	}
	for p := range all {
		all[p] = slices.DeleteFunc(all[p], func(a state.Active) bool { return !bumped[a.ID] })
	}
	return all, nil
}

// begin goes on from what an earlier search has read.
func (s *cutSearch) begin(ends Ends, writers [][]state.Active) {
	s.partitions, s.first = make([]hidden, len(ends)), make([]epochs, len(ends))
	if stored, has := s.searched.Load(s.topic.Name); has && stored.(hiddenTopic).id == s.topic.ID {
		copy(s.partitions, stored.(hiddenTopic).partitions)
	}
	for p, h := range s.partitions {
		s.partitions[p], s.first[p] = h.since(ends[p]), epochsOf(writers[p])
	}
}

func (s *cutSearch) remember() {
	kept := hiddenTopic{id: s.topic.ID}
	for _, h := range s.partitions {
		kept.partitions = append(kept.partitions, h.since(h.from))
	}
	s.searched.Store(s.topic.Name, kept)
}

// readOn is step 3.
func (s *cutSearch) readOn(ctx context.Context, writers [][]state.Active) error {
	highWatermarks, err := s.ends(ctx, s.topic, false)
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	for p := 0; p < len(writers) && err == nil; p++ {
		h := &s.partitions[p]
		h.expect(writers[p], highWatermarks[p])
		t := tail{Writer: s.Writer, topic: s.topic, partition: record.Partition(p), next: h.read}
		err = t.readTo(ctx, h.due, func(b record.Batch) error {
			if (b.Transactional() || b.Control()) && !s.isStranger(b.ProducerID()) {
				h.add(b)
			}
			return nil
		})
		if h.read = t.next; err != nil {
			return fmt.Errorf("read %s/%d from offset %d: %w", s.topic.Name, p, h.read, err)
		}
	}
	return err
}

// hasSuspect is step 4.
func (s *cutSearch) hasSuspect(ends Ends, writers [][]state.Active) bool {
	newest := epochs{}
	for _, a := range slices.Concat(writers...) {
		newest[a.ID] = max(newest[a.ID], a.Epoch)
	}
	isSuspect := func(t transaction) bool { return t.epoch < newest[t.producer] && s.mayPrecede(t, ends) }
	for p, h := range s.partitions {
		for t, at := range h.spans {
			if at.committed && at.last >= ends[p] && isSuspect(t) {
				return true
			}
		}
		if slices.ContainsFunc(writers[p], func(a state.Active) bool { return a.Open >= 0 && isSuspect(transaction{a.ID, a.Epoch}) }) {
			return true
		}
	}
	return false
}

// mayPrecede reports whether a transaction may have a record before the ends. One before the first ends had its marker by the first round.
func (s *cutSearch) mayPrecede(t transaction, ends Ends) bool {
	for p, h := range s.partitions {
		if at, has := h.spans[t]; has && (at.first < ends[p] || !at.begins) || !has && s.first[p][t.producer] > t.epoch {
			return true
		}
	}
	return false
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
	return w.awaitStable(ctx, topic, ends, lockTimeout, func(record.Partition, record.Offset) (bool, error) { return true, nil })
}

// SettledCut returns ends that split no statement, and follow all that was committed before the call. Errors: ErrConflict, ErrLocked.
func (w *Writer) SettledCut(ctx context.Context, topic broker.Topic) (ends Ends, err error) {
	if err := w.Settle(ctx, topic); err != nil {
		return nil, err
	}
	v, err := w.Cut(ctx, topic, func() (_ []record.Offset, err error) {
		ends, err = w.ends(ctx, topic, true)
		return ends, err
	})
	if err == nil && (v.Split || v.Doubt != nil) {
		err = ErrConflict
	}
	return ends, err
}

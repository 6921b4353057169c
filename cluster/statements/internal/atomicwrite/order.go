package atomicwrite

// Two statements that write the same keys must have the same order in all their batches, or each would win in some. A small transaction
// writes to all partitions at once, and then looks at the statements that are open before it. If one has a key of its own, it aborts
// and takes locks, as a large one does from the start: it appends its first batch to each partition, in ascending order, only when no
// statement is open there. A single batch cannot abort, so it does without a transaction only while none is open. The transactions of
// strangers count for none of this.
//
// Example: A and B both write x to partition 0 and y to partition 1, which get A B and B A. Whichever looks first finds the other open
// before it. If that is B, it aborts, waits in partition 0 for A's commit, and wins in both.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	state "github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// errOverlap means that the transaction must be aborted, because another statement that may have its keys is open before it.
var errOverlap = fmt.Errorf("%w before this statement", ErrLocked)

// freeEnd returns the end of a partition. Error if a statement is open before it: ErrLocked.
func (s *stream) freeEnd(ctx context.Context, p record.Partition) (record.Offset, error) {
	offsets, err := s.listOffsets(ctx, offsetQuery(s.topic, int(p), false), offsetQuery(s.topic, int(p), true))
	if err != nil {
		return 0, err
	} else if offsets[0] <= offsets[1] {
		return offsets[1], nil
	}
	open, err := s.statementsBefore(ctx, s.topic, p, offsets[0])
	if len(open) > 0 {
		err = locked(s.topic, p, open[0].Open)
	}
	return offsets[0], err
}

// sendIfQuiet appends the only batch without a transaction, unless a statement is open in its partition or the end moves.
func (s *stream) sendIfQuiet(ctx context.Context, b batch) (sent bool, _ error) {
	end, err := s.freeEnd(ctx, b.partition)
	if errors.Is(err, ErrLocked) {
		return false, nil
	} else if err == nil {
		err = checkCurrent(ctx, s.Current)
	}
	if err != nil {
		return false, err
	}
	p, err := s.acquire(ctx, idempotent, s.topic)
	if err != nil {
		return false, err
	}
	if _, err = p.send(ctx, b, &end); errors.Is(err, fault.ConditionFailed) && !errors.Is(err, ErrOutcomeUnknown) {
		p.release(nil)
		return false, nil
	}
	if p.release(err); errors.Is(err, ErrAborted) {
		return false, nil
	}
	s.ends[b.partition] = end + record.Offset(b.count)
	return true, err
}

// checkOverlap returns errOverlap if a record of the only wave follows one with its key in an open statement.
func (s *stream) checkOverlap(ctx context.Context, wave [][]batch) error {
	queries := make([]broker.OffsetQuery, len(wave))
	for i, batches := range wave {
		queries[i] = offsetQuery(s.topic, int(batches[0].partition), true)
	}
	stable, err := s.listOffsets(ctx, queries...)
	for i := 0; i < len(wave) && err == nil; i++ {
		others := s.ends[wave[i][0].partition] - stable[i]
		for _, b := range wave[i] {
			others -= record.Offset(b.count)
		}
		if others != 0 {
			err = s.checkKeys(ctx, wave[i])
		}
	}
	if errors.Is(err, ErrConflict) {
		return errOverlap
	}
	return err
}

// checkKeys is checkOverlap for one partition. Error: ErrConflict.
func (s *stream) checkKeys(ctx context.Context, batches []batch) error {
	p := batches[0].partition
	open, err := s.statementsBefore(ctx, s.topic, p, s.ends[p])
	open = slices.DeleteFunc(open, func(a state.Active) bool { return a.ID == s.producer.Producer })
	if err != nil || len(open) == 0 {
		return err
	}
	t, rivals, keys := tail{Writer: s.Writer, topic: s.topic, partition: p, next: s.ends[p]}, map[transaction]bool{}, keysOf(batches)
	for _, a := range open {
		t.next, rivals[transaction{a.ID, a.Epoch}] = min(t.next, a.Open), true
	}
	c := Condition{Conflicts: func(r *record.Record) bool { return keys[string(r.Key)] }}
	return t.readTo(ctx, s.ends[p], func(b record.Batch) error {
		if !rivals[transactionOf(b)] {
			return nil
		}
		return c.check(b)
	})
}

func keysOf(batches []batch) map[string]bool {
	keys := map[string]bool{}
	for _, b := range batches {
		for r, err := range record.Batch(b.frame[broker.FrameRoom:]).Records(maxInflatedBytes) {
			if err == nil { // a batcher's own batches are well-formed
				keys[string(r.Key)] = true
			}
		}
	}
	return keys
}

// openLocked begins a transaction with lock, and begins anew if another statement gets ahead of it.
func (s *stream) openLocked(ctx context.Context, wave [][]batch) (rest [][]batch, err error) {
	by := time.Now().Add(lockTimeout)
	err = backoff.Retry(ctx, stableBackoff, func() (again bool, err error) {
		if s.producer != nil {
			_ = s.producer.finish(ctx, errOverlap)
			clear(s.ends)
		}
		if err := s.open(ctx); err != nil {
			return false, err
		}
		rest, err = s.lock(ctx, wave)
		return errors.Is(err, errOverlap) && time.Now().Before(by), err
	})
	return rest, err
}

// lock appends the first batch for each partition that the transaction has not written yet, and returns the remaining ones.
func (s *stream) lock(ctx context.Context, wave [][]batch) ([][]batch, error) {
	wave = slices.Clone(wave)
	for i, batches := range wave {
		first := batches[0]
		if s.ends[first.partition] > 0 {
			continue
		}
		base, err := s.sendWhenFree(ctx, first)
		if err != nil {
			return nil, err
		}
		s.ends[first.partition], wave[i] = base+record.Offset(first.count), batches[1:]
	}
	return wave, nil
}

// sendWhenFree appends a batch when no statement is open in its partition, and returns its base offset. Beside a busy producer the end
// never stands still, so it then appends without a condition, and checks afterwards. Errors: ErrLocked, errOverlap.
func (s *stream) sendWhenFree(ctx context.Context, b batch) (base record.Offset, err error) {
	by := time.Now().Add(lockTimeout)
	for misses := 0; ; misses++ {
		var end record.Offset
		err = backoff.Retry(ctx, stableBackoff, func() (again bool, err error) {
			end, err = s.freeEnd(ctx, b.partition)
			return errors.Is(err, ErrLocked) && time.Now().Before(by), err
		})
		if err != nil {
			return 0, err
		} else if misses == maxMisses {
			break
		}
		if base, err = s.producer.send(ctx, b, &end); !errors.Is(err, fault.ConditionFailed) {
			return base, err
		}
	}
	if base, err = s.producer.send(ctx, b, nil); err != nil {
		return 0, err
	}
	open, err := s.statementsBefore(ctx, s.topic, b.partition, base)
	if len(open) > 0 {
		err = errOverlap
	}
	return base, err
}

// checkSince visits what other statements and producers have appended since a read, whether it is committed or not.
func (p *producer) checkSince(ctx context.Context, read Ends, visit func(record.Batch) error) error {
	return p.readSince(ctx, p.topic, slices.Clone(read), func(_ record.Partition, b record.Batch) error {
		if p.hasWritten(b) {
			return nil
		}
		return visit(b)
	})
}

// hasWritten reports whether a batch belongs to the present transaction. The id alone may be that of the producer's last statement.
func (p *producer) hasWritten(b record.Batch) bool {
	return transactionOf(b) == transaction{p.Producer, p.Epoch}
}

package atomicwrite

// Two statements that write the same keys must have the same order in all their batches, or each would win in some. A small transaction
// writes to all partitions at once, and then looks at the transactions that are open before it. If one has a key of its own, it aborts
// and takes locks, as a large one does from the start: it appends its first batch to each partition, in ascending order, only when no
// transaction is open there. A single batch cannot abort, so it does without a transaction only while none is open.
//
// Example: A and B both write x to partition 0 and y to partition 1, which get A B and B A. Whichever looks first finds the other open
// before it. If that is B, it aborts, waits in partition 0 for A's commit, and wins in both.

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var errOverlap = errors.New("an open transaction has the same keys")

// sendIfQuiet appends the only batch without a transaction, unless one is open in its partition or the end moves.
func (s *stream) sendIfQuiet(ctx context.Context, b batch) (sent bool, _ error) {
	stable, err := s.listOffsets(ctx, offsetQuery(s.topic, int(b.partition), true))
	if err == nil {
		err = checkCurrent(ctx, s.Current)
	}
	if err != nil {
		return false, err
	}
	p, err := s.acquire(ctx, idempotent, s.topic)
	if err != nil {
		return false, err
	}
	if _, err = p.send(ctx, b, &stable[0]); errors.Is(err, fault.ConditionFailed) && !errors.Is(err, ErrOutcomeUnknown) {
		p.release(nil)
		return false, nil
	}
	if p.release(err); errors.Is(err, ErrAborted) {
		return false, nil
	}
	s.ends[b.partition] = stable[0] + record.Offset(b.count)
	return true, err
}

// checkOverlap returns errOverlap if a record of the only wave follows one with its key in a transaction that may be open.
func (s *stream) checkOverlap(ctx context.Context, wave [][]batch) error {
	queries := make([]broker.OffsetQuery, len(wave))
	for i, batches := range wave {
		queries[i] = offsetQuery(s.topic, int(batches[0].partition), true)
	}
	stable, err := s.listOffsets(ctx, queries...)
	for i := 0; i < len(wave) && err == nil; i++ {
		p, others := wave[i][0].partition, s.ends[wave[i][0].partition]-stable[i]
		for _, b := range wave[i] {
			others -= record.Offset(b.count)
		}
		if others == 0 {
			continue
		}
		keys, t := keysOf(wave[i]), tail{Writer: s.Writer, topic: s.topic, partition: p, next: stable[i]}
		c := Condition{Conflicts: func(r *record.Record) bool { return keys[string(r.Key)] }}
		err = t.readTo(ctx, s.ends[p], func(b record.Batch) error {
			if !b.Transactional() || s.producer.hasWritten(b) {
				return nil
			}
			return c.check(b)
		})
	}
	if errors.Is(err, ErrConflict) {
		return errOverlap
	}
	return err
}

func keysOf(batches []batch) map[string]bool {
	keys := map[string]bool{}
	for _, b := range batches {
		for r := range record.Batch(b.frame[broker.FrameRoom:]).Records(maxInflatedBytes) {
			keys[string(r.Key)] = true
		}
	}
	return keys
}

// lock appends the first batch for each partition that the transaction has not written yet, and returns the remaining ones.
func (s *stream) lock(ctx context.Context, wave [][]batch) ([][]batch, error) {
	wave = slices.Clone(wave)
	for i, batches := range wave {
		first := batches[0]
		if s.ends[first.partition] > 0 {
			continue
		}
		query := offsetQuery(s.topic, int(first.partition), true)
		stable, err := s.listOffsets(ctx, query)
		if err != nil {
			return nil, err
		}
		t := &tail{Writer: s.Writer, topic: s.topic, partition: first.partition, next: stable[0], committed: true}
		if err := s.producer.appendAfter(ctx, t, first, Condition{}); err != nil {
			return nil, err
		}
		if !t.committed { // beside a busy producer it was appended without a condition
			if stable, err = s.listOffsets(ctx, query); err != nil {
				return nil, err
			} else if stable[0] < t.next-record.Offset(first.count) {
				return nil, ErrLocked
			}
		}
		s.ends[first.partition], wave[i] = t.next, batches[1:]
	}
	return wave, nil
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

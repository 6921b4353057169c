package atomicwrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	fetchBytes = 256 << 10
	fetchWait  = 250 * time.Millisecond
	// lockTimeout is how long a writer waits for another transaction.
	lockTimeout = time.Minute
)

// ErrLocked means that a transaction of another producer has stayed open for too long.
var ErrLocked = errors.New("another transaction is still open")

// tail reads what a partition has got since an offset.
type tail struct {
	*Writer
	topic     broker.Topic
	partition record.Partition
	next      record.Offset
	committed bool // it waits for the outcome of transactions, and skips the records of aborted ones

	highWatermark record.Offset // of the last fetch
}

// catchUp visits the batches up to the high watermark of its first fetch. It briefly waits for one if there is none.
func (t *tail) catchUp(ctx context.Context, visit func(record.Batch) error) error {
	if err := retry(ctx, func(time.Time) error { return t.fetch(ctx, math.MaxInt64, visit) }); err != nil {
		return asConflict(err)
	}
	return t.readTo(ctx, t.highWatermark, visit)
}

// readTo visits the batches before an offset.
func (t *tail) readTo(ctx context.Context, end record.Offset, visit func(record.Batch) error) error {
	for by := time.Now().Add(lockTimeout); t.next < end; {
		if time.Now().After(by) {
			return locked(t.topic, t.partition, t.next)
		}
		if err := retry(ctx, func(time.Time) error { return t.fetch(ctx, end, visit) }); err != nil {
			return asConflict(err)
		}
	}
	return nil
}

// asConflict assumes the worst of records that were deleted before they were checked.
func asConflict(err error) error {
	if errors.Is(err, fault.OffsetOutOfRange) {
		return ErrConflict
	}
	return err
}

// fetch makes one request. It waits for the response even after ctx has ended, because that must be released.
func (t *tail) fetch(ctx context.Context, end record.Offset, visit func(record.Batch) error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	responses := make(chan broker.Fetched, 1)
	t.port.Fetch(broker.Fetch{
		Who: t.who, MinBytes: 1, MaxBytes: fetchBytes, Deadline: time.Now().Add(fetchWait), ReadCommitted: t.committed,
		Partitions: []broker.FetchPartition{{
			Topic: t.topic.Name, TopicID: t.topic.ID, Partition: t.partition, From: t.next, MaxBytes: fetchBytes,
			Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
		}},
	}, func(f broker.Fetched) { responses <- f })
	f := <-responses
	if f.Release != nil {
		defer f.Release()
	}
	got := f.Partitions[0]
	t.highWatermark = got.HighWatermark
	for _, rest := range got.Batches {
		for len(rest) > 0 && t.next < end {
			b, after, err := record.Next(rest)
			if err != nil {
				return err
			}
			if b.BaseOffset() >= end {
				t.next = end
				return nil
			}
			if err := visit(b); err != nil {
				return err
			}
			rest, t.next = after, b.LastOffset()+1
		}
	}
	return got.Err
}

// readSince visits the batches from some offsets to the high watermarks, committed or not, and moves the offsets past them.
func (w *Writer) readSince(ctx context.Context, topic broker.Topic, next Ends, visit func(record.Partition, record.Batch) error) error {
	ends, err := w.ends(ctx, topic, false)
	for p := 0; err == nil && p < len(next); p++ {
		t := tail{Writer: w, topic: topic, partition: record.Partition(p), next: next[p]}
		err = t.readTo(ctx, ends[p], func(b record.Batch) error { return visit(t.partition, b) })
		next[p] = t.next
	}
	return err
}

// awaitStable waits until read_committed consumers can read up to some offsets, in the partitions in which that is worth waiting for.
// Error after the timeout: ErrLocked.
func (w *Writer) awaitStable(ctx context.Context, topic broker.Topic, ends Ends, timeout time.Duration,
	worth func(p record.Partition, stable record.Offset) (bool, error)) error {
	var pending []broker.OffsetQuery
	for p, end := range ends {
		if end > 0 {
			pending = append(pending, offsetQuery(topic, p, true))
		}
	}
	if len(pending) == 0 {
		return nil
	}
	by := time.Now().Add(timeout)
	return backoff.Retry(ctx, stableBackoff, func() (again bool, _ error) {
		stable, err := w.listOffsets(ctx, pending...)
		if err != nil {
			return false, err
		}
		for i, q := range pending {
			if stable[i] >= ends[q.Partition] {
				continue
			}
			if waits, err := worth(q.Partition, stable[i]); err != nil {
				return false, err
			} else if waits {
				pending = pending[i:]
				return time.Now().Before(by), locked(topic, q.Partition, stable[i])
			}
		}
		return false, nil
	})
}

func locked(topic broker.Topic, p record.Partition, at record.Offset) error {
	return fmt.Errorf("%w in %s/%d at offset %d", ErrLocked, topic.Name, p, at)
}

func (w *Writer) ends(ctx context.Context, topic broker.Topic, stable bool) (Ends, error) {
	queries := make([]broker.OffsetQuery, len(topic.Partitions))
	for p := range queries {
		queries[p] = offsetQuery(topic, p, stable)
	}
	return w.listOffsets(ctx, queries...)
}

func offsetQuery(topic broker.Topic, p int, stable bool) broker.OffsetQuery {
	return broker.OffsetQuery{
		Topic: topic.Name, Partition: record.Partition(p), Epoch: record.NoEpoch, TimestampMs: broker.TimestampLatest, ReadCommitted: stable,
	}
}

func (w *Writer) listOffsets(ctx context.Context, queries ...broker.OffsetQuery) (offsets []record.Offset, err error) {
	err = retry(ctx, func(deadline time.Time) error {
		all, err := broker.Await(ctx, func(done func([]broker.OffsetAnswer)) {
			w.port.ListOffsets(w.who, slices.Clone(queries), deadline, done)
		})
		offsets = offsets[:0]
		for _, a := range all {
			offsets, err = append(offsets, a.Offset), cmp.Or(err, a.Err)
		}
		return err
	})
	return offsets, err
}

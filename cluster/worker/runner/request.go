package runner

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	requestTimeout = 10 * time.Second
	// retryTimeout is how long a retriable error is retried. The attempt then ends with the error, so that the status shows it.
	retryTimeout = 30 * time.Second
	// maxInFlight limits the concurrent requests of one step.
	maxInFlight = 128
	fetchBytes  = 1 << 20
)

// requestBackoff follows a retriable error. The tasks of many connectors lose a leader together.
var requestBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 500 * time.Millisecond, Jitter: 0.2}

// request sends a request to the cluster, and retries it with backoff while its error is retriable.
func request[A any](ctx context.Context, s *taskEnv, put func(deadline time.Time, done func(A, error))) (A, error) {
	type response struct {
		a   A
		err error
	}
	began := time.Now()
	for attempt := 0; ; attempt++ {
		var got response
		err := ctx.Err()
		if err == nil {
			got, err = caller.Await(ctx, func(done func(response)) {
				put(s.Task.Now().Add(requestTimeout), func(a A, err error) { done(response{a, err}) })
			})
		}
		if err != nil {
			return got.a, err
		}
		if !retriable(got.err) || time.Since(began) > retryTimeout {
			return got.a, got.err
		}
		if err := requestBackoff.Wait(ctx, attempt); err != nil {
			return got.a, fmt.Errorf("%w: %w", err, got.err)
		}
	}
}

// requestNoResult is request for a response that is only an error.
func requestNoResult(ctx context.Context, s *taskEnv, put func(deadline time.Time, done func(error))) error {
	_, err := request(ctx, s, func(deadline time.Time, done func(struct{}, error)) {
		put(deadline, func(err error) { done(struct{}{}, err) })
	})
	return err
}

func retriable(err error) bool { return err != nil && fault.CodeOf(err).Retryable() }

// each calls f for each index below n, several at a time, and starts no more calls after an error.
func each(n int, f func(i int) error) error {
	if n == 1 {
		return f(0)
	}
	var (
		all   sync.WaitGroup
		next  atomic.Int64
		first atomic.Pointer[error]
	)
	for range min(n, maxInFlight) {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && first.Load() == nil; i = int(next.Add(1)) - 1 {
				if err := f(i); err != nil {
					first.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	all.Wait()
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}

// unlessGone makes an error permanent if its topic has been deleted.
func (s *taskEnv) unlessGone(t *placement.Topic, err error) error {
	if err == nil {
		return nil
	}
	if _, there := s.Port.Table().TopicByID(t.ID); !there {
		return fmt.Errorf("topic %s has been deleted", t.Name)
	}
	return err
}

// fence makes a partition reject a producer's epochs under below. With record.NoProducer it only reads the offsets.
func (s *taskEnv) fence(ctx context.Context, t *placement.Topic, p int, id record.ProducerID, below record.ProducerEpoch) (
	broker.Fenced, error) {
	a, err := request(ctx, s, func(deadline time.Time, done func(broker.Fenced, error)) {
		f := broker.Fence{
			Who: s.who, Topic: t.Name, Partition: record.Partition(p), Producer: id, Epoch: below, Deadline: deadline,
			OnlyLook: id == record.NoProducer,
		}
		s.Port.Fence(f, func(a broker.Fenced) { done(a, s.unlessGone(t, a.Err)) })
	})
	switch {
	case err != nil:
		return a, fmt.Errorf("find the end of %s/%d: %w", t.Name, p, err)
	case a.Topic != t.ID:
		return a, fmt.Errorf("topic %s has been deleted and made again", t.Name)
	}
	return a, nil
}

// look returns a partition's start and end offsets.
func (s *taskEnv) look(ctx context.Context, t *placement.Topic, p int) (broker.Fenced, error) {
	return s.fence(ctx, t, p, record.NoProducer, 0)
}

// scan visits a partition's batches from an offset on, up to the offset that end computes from the high watermark. It skips
// records that retention has deleted, and sets cut if there were any.
func (s *taskEnv) scan(ctx context.Context, t *placement.Topic, p int, from record.Offset, end func(high record.Offset) record.Offset,
	see func(record.Batch) error) (cut bool, err error) {
	for high := from; from < end(high); {
		got, err := request(ctx, s, func(deadline time.Time, done func(broker.FetchedPartition, error)) {
			f := broker.Fetch{
				Who: s.who, Partitions: []broker.FetchPartition{fetchOf(t, p, from)}, MinBytes: 1, MaxBytes: fetchBytes, Deadline: deadline,
				Borrow: true,
			}
			s.Port.Fetch(f, func(a broker.Fetched) {
				got := keep(a)[0]
				if got.Err == nil && len(got.Batches) == 0 {
					got.Err = fault.New(fault.OffsetNotAvailable, "nothing has come from offset %d on", from)
				}
				done(got, s.unlessGone(t, got.Err))
			})
		})
		switch {
		case fault.CodeOf(err) == fault.OffsetOutOfRange && got.LogStart > from:
			from, cut = got.LogStart, true
		case err != nil:
			return cut, fmt.Errorf("read %s/%d: %w", t.Name, p, err)
		}
		for _, b := range got.Batches {
			if err := see(b); err != nil {
				return cut, fmt.Errorf("read %s/%d at offset %d: %w", t.Name, p, record.Batch(b).BaseOffset(), err)
			}
			from = record.Batch(b).LastOffset() + 1
		}
		high = got.HighWatermark
	}
	return cut, nil
}

func fetchOf(t *placement.Topic, p int, from record.Offset) broker.FetchPartition {
	return broker.FetchPartition{
		Topic: t.Name, TopicID: t.ID, Partition: record.Partition(p), From: from, MaxBytes: fetchBytes,
		Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
	}
}

// keep copies a fetch response, one batch per slice, and releases it. The fetch may therefore borrow its buffers, an abandoned
// response holds no resources, and a sink may keep headers.
func keep(a broker.Fetched) []broker.FetchedPartition {
	parts := slices.Clone(a.Partitions)
	for i := range parts {
		p := &parts[i]
		rest := bytes.Join(p.Batches, nil)
		for p.Batches = nil; len(rest) > 0 && p.Err == nil; {
			var b record.Batch
			b, rest, p.Err = record.Next(rest)
			if p.Err == nil {
				p.Batches = append(p.Batches, b)
			}
		}
	}
	if a.Release != nil {
		a.Release()
	}
	return parts
}

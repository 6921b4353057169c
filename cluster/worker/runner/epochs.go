package runner

import (
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// truncationCheckDelay is how long a task waits before it believes that a log has less than the task has seen of it.
	truncationCheckDelay = 3 * time.Second
	// forkWarningTime is how long the status tells of a restore or a recovery.
	forkWarningTime = time.Hour
	// followIdleInterval is far too short for history.MinGap elections.
	followIdleInterval = time.Minute
	// probeTimeout is how long a task waits for leaders that it can do without, and probeInterval when a source asks them again.
	probeTimeout  = 250 * time.Millisecond
	probeInterval = 5 * time.Second
	// alterProbeTimeout is how long setting offsets waits for leaders.
	alterProbeTimeout = 2 * time.Second
)

// recoveredIn returns the leader epoch of a partition's recovery, or 0 if the metadata shows none.
func recoveredIn(t *placement.Topic, p int) (epoch record.Epoch) {
	for _, r := range t.Partitions[p].Replicas {
		epoch = max(epoch, record.Epoch(r.RecoveredIn))
	}
	return epoch
}

func latestOf(t *placement.Topic, p int) broker.OffsetQuery {
	return broker.OffsetQuery{Topic: t.Name, Partition: record.Partition(p), Epoch: record.NoEpoch, TimestampMs: broker.TimestampLatest}
}

// probeLeaders returns the leader epochs of partitions, with 0 for those that do not respond in time.
func (s *taskEnv) probeLeaders(ctx context.Context, queries []broker.OffsetQuery, timeout time.Duration) []record.Epoch {
	epochs := make([]record.Epoch, len(queries))
	if len(queries) == 0 {
		return epochs
	}
	responses, _ := caller.Await(ctx, func(done func([]broker.OffsetAnswer)) { // none if ctx has ended
		s.Port.ListOffsets(s.who, queries, s.Task.Now().Add(timeout), done)
	})
	for i, a := range responses {
		if a.Err == nil {
			epochs[i] = a.Epoch
		}
	}
	return epochs
}

// logSince describes a partition that is expected to have reached a leader epoch and an offset. The result's calls use ctx.
func (s *taskEnv) logSince(ctx context.Context, t *placement.Topic, p int, epoch record.Epoch, next record.Offset) (history.Log, error) {
	l, err := s.logOf(ctx, t, p)
	if err != nil || l.Epoch >= epoch && (l.End >= next || l.Epoch-epoch > history.MinGap && epoch > 0) {
		return l, err
	}
	if err := backoff.Sleep(ctx, truncationCheckDelay); err != nil { // perhaps a deposed leader has responded
		return l, err
	}
	if l, err = s.logOf(ctx, t, p); err != nil || l.Epoch >= epoch && l.End >= next {
		return l, err
	}
	return l, s.checkWritable(ctx, t, p)
}

// checkWritable fails for a damaged partition that is served read-only. Its end is only where the intact records stop, and no fork.
// It refuses a fence as a write, while any other partition refuses this one for naming no producer.
func (s *taskEnv) checkWritable(ctx context.Context, t *placement.Topic, p int) error {
	if err := requestNoResult(ctx, s, func(deadline time.Time, done func(error)) {
		f := broker.Fence{Who: s.who, Topic: t.Name, Partition: record.Partition(p), Producer: record.NoProducer, Deadline: deadline}
		s.Port.Fence(f, func(a broker.Fenced) { done(s.unlessGone(t, unless(fault.InvalidRequest, a.Err))) })
	}); err != nil {
		return fmt.Errorf("%s/%d has lost its end, and the task waits for its repair: %w", t.Name, p, err)
	}
	return nil
}

func (s *taskEnv) logOf(ctx context.Context, t *placement.Topic, p int) (history.Log, error) {
	latest, err := request(ctx, s, func(deadline time.Time, done func(broker.OffsetAnswer, error)) {
		s.Port.ListOffsets(s.who, []broker.OffsetQuery{latestOf(t, p)}, deadline, func(a []broker.OffsetAnswer) {
			err := a[0].Err
			if err == nil && a[0].Epoch < recoveredIn(t, p) {
				err = fault.New(fault.LeaderNotAvailable, "its recovery has not taken effect yet")
			}
			if a[0].EndUnknown { // not retried here, so that the status shows it at once
				err = fault.New(fault.PolicyViolation, "%v", a[0].Certain(latestOf(t, p)).Err)
			}
			done(a[0], s.unlessGone(t, err))
		})
	})
	if err != nil {
		return history.Log{}, fmt.Errorf("find the end of %s/%d: %w", t.Name, p, err)
	}
	bounds, err := s.look(ctx, t, p)
	return history.Log{
		Start: bounds.Start, End: bounds.End, Epoch: latest.Epoch,
		EpochEnd: func(epoch record.Epoch) (record.Epoch, record.Offset, error) {
			a, err := s.epochEnd(ctx, t, p, epoch, bounds.End)
			return a.Epoch, a.End, err
		},
	}, err
}

// epochEnd fetches at the log end as a reader whose last record had that epoch, and is told where it diverges (KIP-595). Unlike
// Port.EpochEnds, that reaches the leader on any node.
func (s *taskEnv) epochEnd(ctx context.Context, t *placement.Topic, p int, epoch record.Epoch, end record.Offset) (broker.EpochEnd, error) {
	at := fetchOf(t, p, end)
	at.LastEpoch, at.MaxBytes = epoch, 1
	a, err := request(ctx, s, func(_ time.Time, done func(broker.EpochEnd, error)) {
		s.Port.Fetch(broker.Fetch{Who: s.who, Partitions: []broker.FetchPartition{at}, MaxBytes: 1, Borrow: true}, func(a broker.Fetched) {
			got, found := keep(a)[0], broker.EpochEnd{Epoch: epoch, End: end}
			if got.Diverging != nil {
				found = *got.Diverging
			}
			done(found, s.unlessGone(t, got.Err))
		})
	})
	if err != nil {
		return a, fmt.Errorf("find the end of leader epoch %d of %s/%d: %w", epoch, t.Name, p, err)
	}
	return a, nil
}

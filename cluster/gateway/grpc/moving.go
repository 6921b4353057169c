package grpc

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// leaderWait is how long a Read that has records waits for the leader of another partition.
	leaderWait = 2 * time.Second
	// outagePause is how long no Read waits after one has waited in vain, so that an outage hardly slows down the other partitions.
	outagePause = 20 * time.Second
)

var leaderBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 200 * time.Millisecond}

// fetchFromLeaders is fetchOnce that outlasts a change of leader. The port waits for a leader only if it has no records at all.
func (s *records) fetchFromLeaders(ctx context.Context, reader *reader, f broker.Fetch) (broker.Fetched, error) {
	var giveUp time.Time
	for attempt := 0; ; attempt++ {
		got, err := s.fetchOnce(ctx, reader, f)
		if err != nil || skips(&got) || !slices.ContainsFunc(got.Partitions, lacksLeader) {
			return got, err
		}
		now, delay := time.Now(), leaderBackoff.Delay(attempt)
		if attempt == 0 {
			giveUp = now.Add(leaderWait)
		}
		if now.After(giveUp) {
			s.d.outageUntil.Store(now.Add(outagePause).UnixNano())
		}
		deadline, hasDeadline := ctx.Deadline()
		if now.UnixNano() < s.d.outageUntil.Load() || hasDeadline && deadline.Sub(now) < 4*delay {
			return got, nil
		}
		got.Release()
		waited := waits(ctx)
		err = backoff.Sleep(ctx, delay)
		if waited(); err != nil {
			return broker.Fetched{}, err
		}
	}
}

// lacksLeader reports whether a change of leader may have caused a partition's error.
func lacksLeader(p broker.FetchedPartition) bool {
	code := fault.CodeOf(p.Err)
	return code == fault.NotLeader || code == fault.LeaderNotAvailable || code == fault.Unreachable
}

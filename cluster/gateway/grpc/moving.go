package grpc

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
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
	var waited time.Duration
	defer func() { reader.paid = 0 }()
	for attempt := 0; ; attempt++ {
		got, err := s.fetchOnce(ctx, reader, f)
		if err != nil || skips(&got) || !slices.ContainsFunc(got.Partitions, lacksLeader) || s.d.outage.lasts() {
			return got, err
		}
		delay := leaderBackoff.Delay(attempt)
		if deadline, has := ctx.Deadline(); waited >= leaderWait || has && time.Until(deadline) < 4*delay {
			s.d.outage.waitedInVain(waited)
			return got, nil
		}
		reader.paid, waited = max(reader.paid, unsent.Bytes(got)), waited+delay
		got.Release()
		over := waits(ctx)
		err = backoff.Sleep(ctx, delay)
		if over(); err != nil {
			return broker.Fetched{}, err
		}
	}
}

// outage tells a partition without a leader from one whose leader moves. It is safe for concurrent use.
type outage struct {
	inVain atomic.Int64 // nanoseconds; Reads with short deadlines add up
	until  atomic.Int64 // in Unix nanoseconds
}

func (o *outage) lasts() bool { return time.Now().UnixNano() < o.until.Load() }

func (o *outage) waitedInVain(d time.Duration) {
	if o.inVain.Add(int64(d)) >= int64(leaderWait) {
		o.inVain.Store(0)
		o.until.Store(time.Now().Add(outagePause).UnixNano())
	}
}

// lacksLeader reports whether a change of leader may have caused a partition's error.
func lacksLeader(p broker.FetchedPartition) bool {
	code := fault.CodeOf(p.Err)
	return code == fault.NotLeader || code == fault.LeaderNotAvailable || code == fault.Unreachable
}

package partition

import (
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/state"
)

// Limits of the throttle.
const (
	paceBurst = 200 * time.Millisecond // unused time that a copy may make up for: raft retries only with each heartbeat
	leastRead = 64 << 10
	rateWait  = 6 * time.Second // how long a new leader waits for the rate of a move; above the controller's longest backoff
)

// pace throttles the replication of the log to learners. It delays disk reads rather than messages, which raft would treat as
// lost. New writes are allowed on top of the rate, so a copy always finishes.
type pace struct {
	rate   int64     // bytes per second; 0 for no limit
	next   time.Time // earliest next read
	paid   bool      // the read in progress counts against the rate
	copied segment.Copied

	// The rate is not in the log. A new leader reads nothing for learners until it gets the request again, or until this time.
	awaitRateUntil time.Time
}

func (p *pace) timeFor(bytes int) time.Duration {
	return time.Duration(float64(bytes) / float64(p.rate) * float64(time.Second))
}

// grew notes that the log has become longer.
func (p *pace) grew(bytes int) {
	if p.rate > 0 {
		p.next = p.next.Add(-p.timeFor(bytes))
	}
}

// allowance is how many bytes may be read now from an index on, for the replicas that lag there; 0 for none. A voter is never
// throttled.
func (r *Replica) allowance(from uint64) int {
	needed, learnersOnly := false, len(r.conf.Learners) > 0
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		needed = needed || pr.Next <= from
		learnersOnly = learnersOnly && (pr.IsLearner || pr.Next != from || !r.answers(id))
	})
	p := &r.members.pace
	p.paid = p.rate > 0 && learnersOnly
	switch {
	case !needed: // for example, the learner was removed after raft asked for its entries
		return 0
	case learnersOnly && r.now.Before(p.awaitRateUntil):
		return 0
	case !p.paid:
		return readAhead
	case r.now.Before(p.next):
		return 0
	}
	return int(min(max(p.rate/32, leastRead), readAhead))
}

// fetched sends entries read from disk to the followers that need them, without waiting for their next heartbeat.
func (r *Replica) fetched(entries []state.Entry) {
	if len(entries) == 0 || !r.leading {
		return
	}
	if p := &r.members.pace; p.paid && p.rate > 0 {
		if earliest := r.now.Add(-paceBurst); p.next.Before(earliest) {
			p.next = earliest
		}
		for _, e := range entries {
			p.next = p.next.Add(p.timeFor(len(e.Frame)))
		}
	}
	var waiting []uint64
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if r.answers(id) && p.State != tracker.StateSnapshot && p.Next >= entries[0].Index && p.Next <= entries[len(entries)-1].Through() {
			waiting = append(waiting, id)
		}
	})
	for _, id := range waiting {
		r.respondFor(id)
	}
}

// CatchesUp reports whether this replica reads or holds old entries for a follower that lags.
func (r *Replica) CatchesUp() bool { return r.node != nil && (r.fetching || r.log.HasWindows()) }

// dropSent releases the old entries that were sent to every responsive follower.
func (r *Replica) dropSent() {
	if r.node == nil || !r.log.HasWindows() {
		return
	}
	from := uint64(math.MaxUint64)
	if r.leading {
		r.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
			if r.answers(id) {
				from = min(from, p.Next)
			}
		})
	}
	r.log.KeepWindows(from)
}

// countCopied publishes the progress of the learners that are to become voters. It runs at each tick.
func (r *Replica) countCopied() {
	var now segment.Copied
	if r.ready && len(r.conf.Learners) > 0 {
		before := r.tail.First - 1
		r.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
			done := max(p.Match, before) - before
			if p.IsLearner && slices.Contains(r.members.wanted.voters, id) && (now.Total == 0 || done < now.Done) {
				now = segment.Copied{Done: done, Total: r.log.End().Index - before}
			}
		})
	}
	if p := &r.members.pace; now != p.copied {
		p.copied, r.viewStale = now, true
	}
}

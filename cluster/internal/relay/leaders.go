package relay

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// target is the partition whose leader serves a request. The zero value stands for this node.
type target struct {
	topic     broker.TopicRef
	partition record.Partition
}

// route is the destination of a request.
type route struct {
	member  record.MemberID
	handler int
	at      target          // the partition, if a leader change should end the wait; else zero
	topic   broker.TopicRef // with both its name and its id, if the request is forwarded
}

// lead finds the node that serves a target. For an unknown or leaderless partition that is this node, which returns the error.
func (r *Relay) lead(at target) route {
	return r.routeTo(r.Leader(broker.Who{}, at.topic, at.partition), at)
}

func (r *Relay) routeTo(l broker.Leadership, at target) route {
	if !l.Known || l.Member == r.o.Self {
		return route{member: r.o.Self}
	}
	t, err := r.Topic(broker.Who{}, at.topic)
	if err != nil { // the topic has just been deleted
		return route{member: r.o.Self}
	}
	return route{l.Member, (int(t.ID[len(t.ID)-1]) + int(at.partition)) % handlers, at, broker.TopicRef{Name: t.Name, ID: t.ID}}
}

// leaderPollInterval is how often a pending request checks whether the leader has changed.
const leaderPollInterval = 250 * time.Millisecond

// unlessMoved fails a pending request when another node becomes the leader: the old leader may be frozen, and its connection
// stays open for seconds. The error is that of a broken connection: the outcome is unknown, so only idempotent requests are
// retried. It takes two polls in a row, because in a planned change the old leader's response may arrive just after the news.
func (r *Relay) unlessMoved(to route, done func(any, error)) func(any, error) {
	var seen atomic.Bool
	return unless(done, func() error {
		is := r.Leader(broker.Who{}, to.at.topic, to.at.partition)
		moved := is.Known && is.Epoch != record.NoEpoch && is.Member != to.member
		if before := seen.Swap(moved); !before || !moved {
			return nil
		}
		return fault.New(fault.Unreachable, "node %d has not responded, and node %d leads now", to.member, is.Member).
			WithHint("the request may or may not have been executed")
	})
}

// unless wraps done. Until the response arrives it polls inVain, and an error from inVain ends the wait. done runs once.
func unless[A any](done func(A, error), inVain func() error) func(A, error) {
	var over atomic.Bool
	var look *time.Timer
	once := func(a A, err error) {
		if over.CompareAndSwap(false, true) {
			look.Stop()
			done(a, err)
		}
	}
	look = time.AfterFunc(math.MaxInt64, func() {
		if err := inVain(); err != nil {
			var none A
			once(none, err)
		} else if !over.Load() {
			look.Reset(leaderPollInterval)
		}
	})
	look.Reset(leaderPollInterval)
	return once
}

// has reports whether a partition has a replica on a node.
func has(t broker.Topic, p record.Partition, m record.MemberID) bool {
	return int(p) < len(t.Partitions) &&
		slices.ContainsFunc(t.Partitions[p].Replicas, func(r placement.Replica) bool { return r.Member == m })
}

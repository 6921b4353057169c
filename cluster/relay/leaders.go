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

// place is what a question is about: who leads it answers. The zero place is this member.
type place struct {
	topic     broker.TopicRef
	partition record.Partition
}

// route is where a question goes.
type route struct {
	member record.MemberID
	desk   int
	at     place // what it is about, where that may move while somebody waits; else zero
}

// lead finds who answers for a place. What does not exist, or has no leader, is for this member to refuse.
func (r *Relay) lead(at place) route {
	l := r.Leader(broker.Who{}, at.topic, at.partition)
	if !l.Known || l.Member == r.o.Self {
		return route{member: r.o.Self}
	}
	t, err := r.Topic(broker.Who{}, at.topic)
	if err != nil { // it was deleted in this moment
		return route{member: r.o.Self}
	}
	return route{l.Member, (int(t.ID[len(t.ID)-1]) + int(at.partition)) % desks, at}
}

// lookMoved is how often the leader is looked for while the one that was asked says nothing.
const lookMoved = 500 * time.Millisecond

// unlessMoved ends a question when somebody else leads than who was asked: that member may be frozen, and its connection
// stays for seconds. It ends as if that had broken: nobody knows whether it was done, and what must not be done twice is not.
func (r *Relay) unlessMoved(to route, done func(any, error)) func(any, error) {
	return unless(done, func() error {
		is := r.Leader(broker.Who{}, to.at.topic, to.at.partition)
		if !is.Known || is.Epoch == record.NoEpoch || is.Member == to.member {
			return nil
		}
		return fault.New(fault.Unreachable, "member %d has not answered, and member %d leads now", to.member, is.Member).
			WithHint("what was asked may or may not have been done")
	})
}

// unless returns what takes the answer for done. Until then it asks now and then whether waiting is in vain. done runs once.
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
			look.Reset(lookMoved)
		}
	})
	look.Reset(lookMoved)
	return once
}

// has reports whether a partition has a replica on a member.
func has(t broker.Topic, p record.Partition, m record.MemberID) bool {
	return int(p) < len(t.Partitions) &&
		slices.ContainsFunc(t.Partitions[p].Replicas, func(r placement.Replica) bool { return r.Member == m })
}

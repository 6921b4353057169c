package relay

// Kafka's clients go straight to a leader, and most name a topic without its id. So a deletion is confirmed only when the other nodes
// know of it too. Otherwise a client that creates the topic again might still read or write the old one there.

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// DeleteTopics implements broker.Port.
func (r *Relay) DeleteTopics(who broker.Who, topics []broker.TopicRef, deadline time.Time, done func([]broker.DeletedTopic)) {
	r.Inner.DeleteTopics(who, topics, deadline, func(results []broker.DeletedTopic) {
		if !slices.ContainsFunc(results, func(t broker.DeletedTopic) bool { return t.Err == nil }) {
			done(results)
			return
		}
		now, table := r.o.Now(), r.Table()
		by := now.Add(r.by(deadline).Sub(now) / 2) // the topic is deleted, and its client must hear so in time
		var awaited atomic.Int64
		awaited.Store(int64(len(table.Members)) + 1)
		arrive := func() {
			if awaited.Add(-1) == 0 {
				done(results)
			}
		}
		for id := range table.Members {
			r.awaitVersion(id, table.Version, by, 0, arrive)
		}
		arrive()
	})
}

// versionTimeout is how long a node may take to say its version. A silent one leads no partition for long.
const versionTimeout = 2 * time.Second

// awaitVersion calls done when a node's table has a version, when that node is away or silent, or at the deadline.
func (r *Relay) awaitVersion(node record.MemberID, wanted uint64, deadline time.Time, attempt int, done func()) {
	if m := r.Table().Members[node]; m == nil || m.Away {
		done()
		return
	}
	now := r.o.Now()
	ask(r, route{member: node}, 0, now.Add(min(versionTimeout, deadline.Sub(now))), getVersion{}, func(v version, err error) {
		if delay := tableBackoff.Delay(attempt); err == nil && v.Table < wanted && r.canRetry(delay, deadline) {
			time.AfterFunc(delay, func() { r.awaitVersion(node, wanted, deadline, attempt+1, done) })
			return
		}
		done()
	})
}

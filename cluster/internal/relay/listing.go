package relay

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// listing is a request to all leaders of the partitions of an internal topic. Their responses are merged into one list, sorted by
// name.
type listing[A any] struct {
	r        *Relay
	topic    broker.TopicRef
	deadline time.Time
	ask      brokerRequest
	name     func(A) string
	done     func([]A, error)
}

// run queries all leaders concurrently. If one of them does not lead yet, or no longer leads, it queries all again after a
// backoff.
func (l listing[A]) run(attempt int) {
	t, err := l.r.Topic(broker.Who{}, l.topic)
	if err != nil {
		l.done(nil, nil)
		return
	}
	all, routes := make([]int, len(t.Partitions)), make([]route, len(t.Partitions))
	for p := range all {
		all[p], routes[p] = p, l.r.lead(target{l.topic, record.Partition(p)})
	}
	shares := shareOut(all, func(p int) record.MemberID { return routes[p].member })
	lists, errs := make([][]A, len(shares)), make([]error, len(shares))
	var left atomic.Int64
	left.Store(int64(len(shares)))
	for n, s := range shares {
		ask(l.r, routes[s.indexes[0]], 0, l.deadline, l.ask, func(a responses[A], err error) {
			lists[n], errs[n] = a.All, err
			if left.Add(-1) > 0 {
				return
			}
			if delay := leaderBackoff.Delay(attempt); slices.ContainsFunc(errs, retriable) && l.r.canRetry(delay, l.deadline) {
				time.AfterFunc(delay, func() { l.run(attempt + 1) })
				return
			}
			l.done(l.merge(lists, errs))
		})
	}
}

// merge builds one list. It drops duplicates: two nodes may report an item that has just moved.
func (l listing[A]) merge(lists [][]A, errs []error) ([]A, error) {
	for _, err := range errs {
		if err != nil {
			return nil, broker.Coordination(err)
		}
	}
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b A) int { return strings.Compare(l.name(a), l.name(b)) })
	return slices.CompactFunc(all, func(a, b A) bool { return l.name(a) == l.name(b) }), nil
}

package broker

// The broker's steps to make a last delivery the only record that a member has. partition/stream/isolation.go has the algorithm.

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// isolationTimeout is how long a last delivery waits for the other partitions. One that does not respond is passed over, or its
	// outage would stop the whole group.
	isolationTimeout = 2 * time.Second
	// A fetch of a busy member ends after a random time in this range, so that two leaders do not keep meeting each other's claims.
	minBusyBackoff, maxBusyBackoff = 5 * time.Millisecond, 35 * time.Millisecond
	// fenceRetry is how often a waiting fetch tries a partition that has fenced its member.
	fenceRetry = 50 * time.Millisecond
)

// isolate asks the group's other partitions about the member, and then repeats or withdraws a request that has claimed a last delivery.
func (k *shareFetch) isolate(i int, request stream.Acquire, found shareBatches, release func()) {
	k.b.isolateMember(k.f.ShareMember, k.f.Partitions, i, func(busy bool) {
		k.post(func() {
			if !busy && !k.cancelled {
				request.Isolated = true
				k.askToAcquire(i, request, found, release, nil)
				return
			}
			k.notify(i, stream.Acquire{Group: k.group, Acquisition: queue.Acquisition{Holder: request.Holder}})
			k.onAcquired(i, found, release, stream.Acquired{Deferral: stream.MemberBusy}, nil)
		})
	})
}

// isolateMember fences a member in all partitions of its group but fetched[except], and reports whether it is busy in any.
func (b *Broker) isolateMember(m ShareMember, fetched []record.TopicPartition, except int, done func(busy bool)) {
	b.cluster().DescribeGroups(Who{}, []string{m.Group}, b.c.Now().Add(isolationTimeout), func(d []DescribedGroup) {
		topics := map[record.TopicID]bool{}
		for _, tp := range fetched { // all that is known without the coordinator
			topics[tp.Topic] = true
		}
		for _, shared := range d[0].ShareTopics {
			topics[shared.ID] = true
		}
		var others []At
		table, deadline := b.Table(), b.c.Now().Add(isolationTimeout)
		for id := range topics {
			for n := 0; table.ByID[id] != nil && n < len(table.ByID[id].Partitions); n++ {
				if tp := (record.TopicPartition{Topic: id, Partition: record.Partition(n)}); tp != fetched[except] {
					others = append(others, At{TopicID: id, Partition: tp.Partition, Deadline: deadline})
				}
			}
		}
		request := DescribeShare{Group: []byte(m.Group), Isolate: m.holder()}
		ask := func(i int, done func(bool)) {
			b.cluster().DescribeShare(others[i], request, func(d queue.Description, _ error) { done(d.MemberBusy) })
		}
		concurrently(len(others), ask, func(busy []bool) { done(slices.Contains(busy, true)) })
	})
}

// yield ends the fetch soon, without records. Waiting would not help: a client sends its acknowledgements after this response.
func (k *shareFetch) yield() {
	k.yielding = true
	k.after(minBusyBackoff+rand.N(maxBusyBackoff-minBusyBackoff), func() { k.f.MaxRecords = 0 })
}

// awaitFence reserves again after a moment, while the fetch waits.
func (k *shareFetch) awaitFence(i int) {
	left := k.until.Sub(k.b.c.Now())
	if !k.waiting || k.hasResult() || left <= 0 {
		return
	}
	k.pending++
	time.AfterFunc(min(fenceRetry, left), func() {
		k.post(func() {
			if k.pending--; !k.over {
				k.reserve(i)
			}
		})
	})
}

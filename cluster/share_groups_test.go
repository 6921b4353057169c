//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: a share group starts where its settings say, follows them and its topic while it runs, and accounts for every record.
// Method: franz-go on three nodes in fake time, one scenario after the other.
func TestShareGroups(t *testing.T) {
	operate(t, 3, func(w *trio) {
		w.shareScene("gated", 1, shareWaitsForUpgrade)
		w.shareScene("grown", 3, shareFollowsTopic)
		w.shareScene("timed", 1, shareStartsByDuration)
		w.shareScene("lossy", 1, shareCountsLosses)
		w.shareScene("failing", 1, shareWritesDeadLetters)
		w.shareScene("starved", 1, shareWaitsForMemory)
	})
}

// Goal: the same for rarer topics, ids and faults. Method: the same.
func TestShareGroupsAtTheEdges(t *testing.T) {
	integration.Only(t)
	operate(t, 3, func(w *trio) {
		w.shareScene("transactional", 1, shareReadsCommitted)
		w.shareScene("compacted", 1, shareSkipsCompacted)
		w.shareScene("named", 3, shareTakesAnyID)
		w.shareScene("filtered", 2, shareJoinsQueue)
		w.shareScene("work", 1, shareEmptiesWorkQueue)
		w.shareScene("moved", 1, shareOutlivesLeader)
	})
}

func shareWaitsForUpgrade(s *shareScene) {
	s.runsBuild(s.t.Context(), 15)
	refusedWith(s.t, "with an earlier build", s.alter(1, broker.ShareOffset{}), fault.UnsupportedVersion)
	s.is("the topic of queues", broker.QueuesTopic(s.member(1).table.Load()), "<nil>")
	s.runsBuild(s.t.Context(), meta.Newest)
}

func shareFollowsTopic(s *shareScene) {
	s.produce(1, "old")
	cl := s.join()
	s.awaitOffsets(3, broker.ShareOffset{Start: 1})
	for p, value := range []string{"a", "b", "c"} {
		s.produce(int32(p), value)
	}
	s.expect(cl, kgo.AckAccept, "a×1 b×1 c×1")
	refusedWith(s.t, "a reset with a member", s.alter(1, broker.ShareOffset{}), fault.NonEmptyGroup)
	s.leave()

	_, err := s.admin.CreatePartitions(s.t.Context(), 1, s.topic)
	s.ok(err)
	s.producer.PurgeTopicsFromClient(s.topic)
	s.until("the partition on every node", func() bool {
		return !slices.ContainsFunc([]int{1, 2, 3}, func(n int) bool { return len(s.member(n).table.Load().Topics[s.topic].Partitions) < 4 })
	})
	s.produce(3, "added")
	for node := 1; node <= 3; node++ {
		s.ok(s.alter(node, broker.ShareOffset{Partition: 1}))
	}
	s.expect(s.join(), kgo.AckAccept, "added×1 b×1 old×1")
	s.leave()

	s.set(config.KeyShareOffsetReset, "earliest")
	u := streamUser{s.t, s.member(1), s.topic}
	u.delete()
	s.createTopic(s.topic, 1, nil)
	s.ok(retryRequest(func() error { return u.produce(record.CodecNone, nil, record.Record{Value: []byte("anew")}) }))
	s.expect(s.join(), kgo.AckAccept, "anew×1")
	s.leave()
	_, err = s.admin.DeleteGroup(s.t.Context(), s.group)
	s.ok(err)
	s.is("queues of a deleted group", u.queues(), "")
}

func shareStartsByDuration(s *shareScene) {
	s.set(config.KeyShareOffsetReset, "by_duration:PT1H")
	s.ok(s.producer.ProduceSync(s.t.Context(), &kgo.Record{Value: []byte("old"), Timestamp: time.Now().Add(-2 * time.Hour)}).FirstErr())
	s.produce(0, "a")
	s.expect(s.join(), kgo.AckAccept, "a×1")
}

func shareCountsLosses(s *shareScene) {
	s.produce(0, "a", "b", "c")
	s.ok(s.alter(1, broker.ShareOffset{}))
	_, err := s.admin.DeleteRecords(s.t.Context(), kadm.Offsets{s.topic: {0: {Topic: s.topic, At: 2}}})
	s.ok(err)
	cl := s.join()
	s.expect(cl, 0, "c×1")
	s.set(config.KeyShareDeliveryLimit, "2")
	s.set(config.KeyShareLockDuration, "2000")
	s.join() // one of the two gets it when its lock expires, and lets that happen again
	s.awaitOffsets(1, broker.ShareOffset{Start: 3, Dropped: 1, Removed: 2})
	d, err := s.queue().Describe(s.t.Context(), 0)
	s.ok(err)
	s.is("losses of the queue", []int64{d.Dropped, d.Removed}, "[1 2]")
}

func shareWritesDeadLetters(s *shareScene) {
	s.set(config.KeyShareOffsetReset, "earliest")
	s.set(config.KeyDeadLetterTopic, "dead")
	s.set(config.KeyDeadLetterCopy, "true")
	s.produce(0, "bad")
	s.expect(s.join(), kgo.AckReject, "bad×1")
	s.awaitHold("it is missing")
	s.createTopic("dead", 1, nil)
	s.awaitHold("takes no dead letters")
	s.awaitOffsets(1, broker.ShareOffset{Lag: 1})
	dead := streamUser{s.t, s.member(1), "dead"}
	s.ok(dead.configure(config.KeyDeadLetters, "true"))
	s.awaitOffsets(1, broker.ShareOffset{Start: 1})
	dead.is("dead letters", dead.all(), "bad")
}

func shareReadsCommitted(s *shareScene) {
	s.set(config.KeyShareOffsetReset, "earliest")
	ctx, cl, writer := s.t.Context(), s.join(), s.kafka(kgo.TransactionalID("writer"), kgo.DefaultProduceTopic(s.topic))
	defer writer.Close()
	begin := func(value string) {
		s.ok(writer.BeginTransaction())
		s.ok(writer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
	}
	begin("dirty")
	s.expect(cl, kgo.AckAccept, "dirty×1")
	s.ok(writer.EndTransaction(ctx, kgo.TryAbort))
	s.set(config.KeyShareIsolation, "read_committed")
	s.awaitOffsets(1, broker.ShareOffset{Start: 2})
	begin("aborted")
	s.produce(0, "plain")
	s.awaitHold("open transaction")
	s.ok(writer.EndTransaction(ctx, kgo.TryAbort))
	begin("committed")
	s.ok(writer.EndTransaction(ctx, kgo.TryCommit))
	s.expect(cl, kgo.AckAccept, "committed×1 plain×1")
	s.awaitOffsets(1, broker.ShareOffset{Start: 7})
}

func shareSkipsCompacted(s *shareScene) {
	s.set(config.KeyShareOffsetReset, "earliest")
	s.ok(streamUser{s.t, s.member(1), s.topic}.configure("cleanup.policy", "compact", "max.compaction.lag.ms", "1000"))
	s.produce(0, "a0", "a1")
	s.produce(0, "a2", "b3", "a4", "c5", "a6")
	s.produce(0, "a7")
	s.within(time.Hour, "compaction", func() (any, bool) {
		leader := s.member(s.leaderOf(s.topic))
		left := responseOf(s.t, func(_ time.Time, done func(int)) {
			leader.broker.ReadRecords(leader.replicaOf(s.topic).Partition(), []record.Offset{0, 3, 6},
				func(records []record.Record, _ int, _ error) { done(len(records)) })
		})
		return left, left == 1
	})
	s.expect(s.join(kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict()), kgo.AckAccept, "a7×1 b3×1 c5×1")
	s.awaitOffsets(1, broker.ShareOffset{Start: 8})
}

func shareTakesAnyID(s *shareScene) {
	for i, id := range []string{"é a.b/*>", "a\x00b", strings.Repeat("long", 4000)} {
		s.group = id
		cl := s.join()
		s.awaitOffsets(3, broker.ShareOffset{Start: record.Offset(i)})
		s.produce(int32(i), "a")
		s.expect(cl, kgo.AckAccept, "a×1")
		s.leave()
	}
}

// shareJoinsQueue has a group use a queue with filters that a Go client has created, and go on after that client deletes it.
func shareJoinsQueue(s *shareScene) {
	s.ok(s.queue().Create(s.t.Context(), client.QueueConfig{Filters: []string{"a"}}))
	s.produce(0, "a0", "b1", "a2")
	s.produce(1, "b0", "a1")
	cl := s.join()
	s.expect(cl, kgo.AckAccept, "a0×1 a1×1 a2×1")
	s.set(config.KeyShareOffsetReset, "earliest")
	s.ok(s.queue().Delete(s.t.Context()))
	s.expect(cl, kgo.AckAccept, "a0×1 a1×1 a2×1 b0×1 b1×1")
}

func shareEmptiesWorkQueue(s *shareScene) {
	u := streamUser{s.t, s.member(1), s.topic}
	u.bind(fmt.Sprintf(`,"retention":%q`, config.RetainWork))
	s.produce(0, "a", "b")
	s.expect(s.join(), kgo.AckAccept, "a×1 b×1")
	s.awaitOffsets(1, broker.ShareOffset{Start: 2})
	s.is("records left", mustCall(u, u.m.cluster.DescribeStream, stream.Describe{}).Records, "0")
}

// shareOutlivesLeader stops the leader while a record is locked. The next one delivers it at once, and not the accepted record.
func shareOutlivesLeader(s *shareScene) {
	s.set(config.KeyShareOffsetReset, "earliest")
	s.produce(0, "done")
	cl := s.join()
	s.expect(cl, kgo.AckAccept, "done×1")
	s.produce(0, "held")
	s.expect(cl, 0, "held×1")
	leader := s.leaderOf(s.topic)
	s.stop(leader)
	s.start(leader)
	s.leave()
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	var got []string
	for cl = s.join(); len(got) == 0 && ctx.Err() == nil; {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	s.is("after the change of leader", got, "[held]")
}

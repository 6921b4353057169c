//go:build node || integration

package mirrored

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// fetchOffset asks for partition 0 as a Kafka consumer does.
func (s site) fetchOffset(group, topic string) int64 {
	s.Helper()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.Topics = group, []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	resp, err := req.RequestWith(s.ctx, s.kafka())
	s.ok(err)
	s.equal("the error code", resp.ErrorCode, 0)
	return resp.Topics[0].Partitions[0].Offset
}

func (s site) commit(group string, p client.TopicPartition, offset record.Offset) {
	s.Helper()
	s.ok(s.Client().SetGroupOffsets(s.ctx, group, client.GroupOffset{TopicPartition: p, Offset: offset, LeaderEpoch: record.NoEpoch}))
}

// Goal: a consumer that does not join its group, and starts before that is copied, is a warning until the group is deleted. One that
// asks for all offsets looks like a tool, and gets a milder one. Method: the groups appear in the other cluster after the records.
func TestEarlyStartWithoutMembership(t *testing.T) {
	there, here := sqlSite(t), sqlSite(t)
	there.ok(there.sql(declareOrders))
	there.order(1, 2, 3)
	here.follow(there)
	orders := client.TopicPartition{Topic: "orders"}
	awaitCopy := func(group string) {
		t.Helper()
		clustertest.Await(t, "the copy of "+group, func() bool {
			offsets, err := here.Client().GroupOffsets(here.ctx, group)
			return err == nil && len(offsets) == 1 && offsets[0].Offset == 1
		})
	}
	awaitWarning := func(want string) {
		t.Helper()
		clustertest.Eventually(t, func() error {
			status, err := here.mirrors().Status(here.ctx, operator, "old")
			if got := fmt.Sprint(status.Problems); err == nil && (!strings.Contains(got, want) || status.Healthy != (want == "")) {
				err = fmt.Errorf("the problems are %s", got)
			}
			return err
		})
	}
	here.equal("the offset before the copy", here.fetchOffset("flink", "orders"), -1)
	here.ok(errOf(here.Client().GroupOffsets(here.ctx, "other")))
	for _, group := range []string{"other", "flink"} {
		there.commit(group, orders, 1)
		awaitCopy(group)
		here.equal("the offset after the copy", here.fetchOffset(group, "orders"), 1)
		here.commit(group, orders, 3)
	}
	awaitWarning("group flink: it was used here before its offsets were copied")
	awaitWarning("group other: its offsets were first copied")

	for _, group := range []string{"other", "flink"} {
		here.ok(here.Client().DeleteGroup(here.ctx, group))
		awaitCopy(group)
	}
	awaitWarning("")
}

// Goal: the mirror sees an early start whichever nodes are asked, until the offset or its group is deleted. Method: three nodes.
func TestEarlyStartOnAnotherNode(t *testing.T) {
	nodes := clustertest.StartThree(t, cluster.Config{})
	s, p := on(t, nodes[0]), client.TopicPartition{Topic: "t"}
	topic := s.create(1)
	attempt := runner.Attempt{Port: s.port, Task: connect.Task{Connector: "old"}, Progress: s.progress}
	groups := runner.MirrorCluster(attempt).(mirror.Provider).MirrorTarget().Groups
	isEarly := func(name string) bool {
		s.ok(groups.Copy(s.ctx, []mirror.GroupCopy{{Name: name, Offsets: []mirror.OffsetCopy{{Partition: topic.Partition(0), Seen: -1}}}})...)
		g := groups.Describe(s.ctx, []string{name})[0]
		s.ok(g.Err)
		return g.Offsets[0].Early
	}
	for _, node := range nodes {
		on(t, node).topic()
	}
	for n := range 9 {
		name, c := fmt.Sprint("g", n), nodes[n%3].Client()
		s.ok(errOf(c.GroupOffsets(s.ctx, name, p)))
		s.equal("early", isEarly(name), true)
		if n%2 == 0 {
			s.ok(c.DeleteGroup(s.ctx, name))
		} else {
			s.ok(c.DeleteGroupOffsets(s.ctx, name, p))
		}
		s.equal("early after the deletion", isEarly(name), false)
	}
}

// Goal: members that continue at a late copy get no warning, but they do not vouch for a consumer without membership that has committed
// before them. Method: both groups appear in the other cluster after the records; the mirror is paused while they move.
func TestLateGroupWithMembers(t *testing.T) {
	there, here := sqlSite(t), sqlSite(t)
	there.ok(there.sql(declareOrders))
	there.order(1, 2, 3)
	here.follow(there)
	orders := client.TopicPartition{Topic: "orders"}
	for _, group := range []string{"orderly", "shared"} {
		member := there.kafka(kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		there.ok(member.CommitRecords(there.ctx, member.PollRecords(there.ctx, 1).Records()...))
		member.Close()
		clustertest.Await(t, "the copy of "+group, func() bool { return here.offsets(group) == there.offsets(group) })
	}
	here.ok(here.Connect().Pause(here.ctx, operator, "old"))
	here.commit("shared", orders, 2)
	for _, group := range []string{"orderly", "shared"} {
		member := here.kafka(kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		here.ok(member.PollFetches(here.ctx).Err(), member.CommitUncommittedOffsets(here.ctx))
	}
	here.ok(here.Connect().Resume(here.ctx, operator, "old"))
	clustertest.Await(t, "only the shared group is named", func() bool {
		problems := here.problems()
		return strings.Contains(problems, "group shared: its offsets were first copied") && !strings.Contains(problems, "orderly")
	})
}

// Goal: the way back names a group that has moved without a copy, however fast, with its offset there, until the remedy is applied.
// Method: it appears there after the promotion, and commits here at once, also while the mirror is paused. The control has had a copy.
func TestWayBackWaitsForUncopiedOffsets(t *testing.T) {
	for _, paused := range []bool{false, true} {
		t.Run(fmt.Sprint("paused=", paused), func(t *testing.T) {
			there, here := sqlSite(t), sqlSite(t)
			orders := client.TopicPartition{Topic: "orders"}
			there.ok(there.sql(declareOrders))
			there.order(1, 2, 3)
			there.commit("control", orders, 1)
			here.follow(there)
			agrees := func(group string) func() bool {
				return func() bool { return here.offsets(group) == there.offsets(group) }
			}
			clustertest.Await(t, "the control is copied", agrees("control"))
			here.result(here.mirrors().Promote(here.ctx, operator, "old", mirror.Promote{Reverse: true}))
			here.commit("control", orders, 2)
			clustertest.Await(t, "the control is copied back", agrees("control"))
			if paused {
				here.ok(here.Connect().Pause(here.ctx, operator, "old"))
			}
			there.commit("late", orders, 1)
			if here.commit("late", orders, 3); paused {
				here.ok(here.Connect().Resume(here.ctx, operator, "old"))
			}
			here.commit("new", orders, 1)
			isNamed := func() bool { return strings.Contains(here.problems(), "--topic orders:0 --to-offset 1 ") }
			clustertest.Await(t, "it is named", isNamed)
			clustertest.Await(t, "it is kept", func() bool { return strings.Contains(here.problems(), "keeps its earlier offsets") })
			here.equal("it is copied back", agrees("late")(), false)
			clustertest.Await(t, "a new group is copied back", agrees("new"))
			here.commit("new", orders, 3)
			here.ok(here.Connect().Pause(here.ctx, operator, "old"))
			clustertest.Await(t, "it is named in a pause", func() bool { return strings.Contains(here.problems(), "paused") && isNamed() })
			here.ok(here.Connect().Resume(here.ctx, operator, "old"))

			here.commit("late", orders, 1)
			clustertest.Await(t, "the warning ends", func() bool { return here.problems() == "[]" })
			here.commit("late", orders, 3)
			clustertest.Await(t, "it is copied back", agrees("late"))
		})
	}
}

// Goal: the end of the way back names a group that has just moved without a copy, and later looks keep its former offset. Method: the end
// follows the commit at once, and is repeated until it succeeds.
func TestEndOfTheWayBackNamesUncopiedGroup(t *testing.T) {
	const remedy = "--topic orders:0 --to-offset 1 "
	there, here := sqlSite(t), sqlSite(t)
	orders := client.TopicPartition{Topic: "orders"}
	there.ok(there.sql(declareOrders))
	there.order(1, 2, 3)
	here.follow(there, "refresh.interval.ms=500")
	here.result(here.mirrors().Promote(here.ctx, operator, "old", mirror.Promote{Reverse: true}))
	there.commit("late", orders, 1)
	here.commit("late", orders, 3)
	var ended mirror.Result
	clustertest.Eventually(t, func() error {
		request, err := here.mirrors().Promote(here.ctx, operator, "old", mirror.Promote{EndReverse: true})
		if err == nil {
			ended, err = request(here.ctx)
		}
		return err
	})
	here.has(fmt.Sprint(ended.Promoted.Warnings), "group late: ", remedy)
	there.equal("its offset there", there.fetchOffset("late", "orders"), 1)
	here.ok(here.Connect().Pause(here.ctx, operator, "old"), here.Connect().Resume(here.ctx, operator, "old"))
	clustertest.Await(t, "the status names it", func() bool { return strings.Contains(here.problems(), remedy) })
}

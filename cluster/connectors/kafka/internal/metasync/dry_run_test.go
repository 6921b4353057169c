package metasync

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/connect"
)

// smallCluster takes topics of up to three partitions, and no record.
type smallCluster struct{}

func (smallCluster) Check(_ context.Context, topics []mirror.NewTopic) []error {
	errs := make([]error, len(topics))
	for i, t := range topics {
		if t.Partitions > 3 {
			errs[i] = errInjected
		}
	}
	return errs
}

func (smallCluster) FreeBytes(context.Context) (int64, error) { return 0, nil }

func (w *world) plan(capacity mirror.Capacity) mirror.Plan {
	w.t.Helper()
	env, plan, before := w.request(), mirror.Plan{Copied: map[string]int64{}}, w.here.writes
	env.Target.Capacity = capacity
	w.must(Plan(w.t.Context(), env, &plan))
	w.equal("the writes of a dry run", w.here.writes-before, "0")
	return plan
}

func (w *world) finds(plan mirror.Plan, subject, text string, blocks bool) {
	w.t.Helper()
	if !slices.ContainsFunc(plan.Findings, func(f mirror.Finding) bool {
		return f.Subject == subject && strings.Contains(f.What+f.Remedy, text) && f.Blocks == blocks
	}) {
		w.t.Errorf("no finding about %s has %q and blocks=%t: %+v", subject, text, blocks, plan.Findings)
	}
}

// join makes a group of the other cluster one that has had a member.
func (w *world) join(group, topic string) {
	w.t.Helper()
	member := w.NewClient(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.FetchMaxWait(10*time.Millisecond))
	w.must(member.PollRecords(w.t.Context(), 1).Err())
	w.must(member.LeaveGroupContext(w.t.Context()))
}

// Goal: the dry run names the groups whose early start may go unnoticed, and the status does not. Method: one that nobody has joined.
func TestPlanNamesGroupsWithoutMembership(t *testing.T) {
	w := newWorld(t, nil)
	w.create("a", 1)
	w.commit("flink", "a", 0, "")
	w.finds(w.plan(nil), "group flink", "begins by auto.offset.reset", false)
	w.refresh()
	w.healthy()
}

// Goal: a plain cluster has sizes and counts, and no finding. Method: a trimmed topic with a group, and an empty one.
func TestPlanOfAPlainCluster(t *testing.T) {
	w := newWorld(t, withAccess)
	w.create("a", 2)
	w.create("b", 1)
	w.Produce("a", 1, "v w x")
	w.Produce("a", 0, "v w")
	w.must(w.Source.DeleteRecords("a", 0, 1))
	w.join("g", "a")
	w.commit("g", "a", 2, "")
	w.allow("allow User:a read topic a")
	plan := w.plan(nil)
	a, b := plan.Topics[0], plan.Topics[1]
	w.equal("the topics", []any{a.Name, a.Partitions, a.Offsets, a.Bytes > 0, b}, "[a 2 4 true {b 1 0 0 false}]")
	w.equal("the counts", plan.Copied, "map[acls:1 groups:1 quotas:0]")
	w.equal("the findings", plan.Findings, "[]")
}

// Goal: the dry run says what a cluster without topic IDs cannot show. Method: one topic there.
func TestPlanWithoutTopicIDs(t *testing.T) {
	w := newWorld(t, nil, sitetest.WithoutTopicIDs())
	w.create("a", 1)
	w.finds(w.plan(nil), "topic a", "no topic ID", false)
}

// Goal: everything that cannot be carried over is listed, and blocks if records or offsets are lost. Method: one subject for each case.
func TestPlanFindings(t *testing.T) {
	w := newWorld(t, nil)
	w.must(w.Logs.Create(t.Context(), []mirror.NewTopic{{Name: "taken", Partitions: 1}})[0])
	for _, name := range []string{"taken", "secret", "unreadable"} {
		w.create(name, 1)
	}
	w.create("wide", 4)
	w.create("large", 1, "max.message.bytes=20000000")
	w.create("docker-connect-offsets", 1, "cleanup.policy=compact")
	w.Produce("large", 0, "v")
	w.commit("used", "large", 1, "")
	w.here.group("used").HasMembers = true
	w.allow("allow User:a read topic a")
	w.quota("user", "a", access.ProduceBytes, 1000)
	w.user("alice")
	w.fail(kmsg.DescribeConfigs, kerr.TopicAuthorizationFailed, kfake.Fault{Resource: "secret"})
	w.fail(kmsg.Fetch, kerr.TopicAuthorizationFailed, kfake.Fault{Topic: "unreadable"})

	plan := w.plan(smallCluster{})
	w.finds(plan, "topic taken", "another topic of that name", true)
	w.finds(plan, "topic secret", "DescribeConfigs on the topic", true)
	w.finds(plan, "topic unreadable", "Read on the topic", true)
	w.finds(plan, "topic wide", "injected", true)
	w.finds(plan, "topic large", "10 MiB", false)
	w.finds(plan, "topic docker-connect-offsets", "Kafka Connect", false)
	w.finds(plan, "group used", "used here", false)
	w.finds(plan, "user alice", "millstream user add", false)
	w.finds(plan, "the other cluster", "have room for", true)
	w.finds(plan, "the other cluster", "--acls", false)
	w.finds(plan, "the other cluster", "--quotas", false)
}

// Goal: records of an old format are found in any partition, whatever the topic's settings say. Method: the fetch response for the last
// of three partitions has a message of format 1.
func TestPlanFindsOldRecords(t *testing.T) {
	w := newWorld(t, nil)
	w.create("a", 3)
	for n := range 3 {
		w.Produce("a", n, "v")
	}
	w.Source.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		old := kmsg.MessageV1{MessageSize: 22, Magic: 1}
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.Topics = []kmsg.FetchResponseTopic{{
			Topic: "a", Partitions: []kmsg.FetchResponseTopicPartition{{HighWatermark: 1, LastStableOffset: 1, RecordBatches: old.AppendTo(nil)}},
		}}
		return resp, nil, req.(*kmsg.FetchRequest).Topics[0].Partitions[0].Partition == 2
	})
	w.finds(w.plan(nil), "topic a", "in partition 2, the batch at offset 0 has message format 1", true)
}

// Goal: the dry run of the schemas learns which topics validate them. Method: a response to DescribeConfigs with that setting.
func TestPlanMarksValidation(t *testing.T) {
	w := newWorld(t, nil)
	w.create("a", 1)
	w.Source.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{
			ResourceName: "a", Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: config.KeyKeyValidation, Value: new("true")}},
		}}
		return resp, nil, true
	})
	w.equal("it validates", w.plan(nil).Topics[0].Validates, "true")
}

// Goal: the settings that call for a decision are named, and Kafka's defaults are not. Method: a table.
func TestReviewTopic(t *testing.T) {
	for text, want := range map[string]string{
		"message.format.version=3.0-IV1 compression.type=producer max.message.bytes=1048588": "",
		"message.format.version=0.10.2-IV0":                                                  "predate format 2",
		"compression.type=zstd":                                                              "set compression.type in the producers",
		"remote.storage.enable=true":                                                         "tiered",
	} {
		settings := map[string]setting{}
		for key, value := range pairs(strings.Fields(text)...) {
			settings[key] = setting{value: value}
		}
		found := reviewTopic("t", site.Topic{ID: [16]byte{1}}, settings)
		if len(found) != min(len(want), 1) || !strings.Contains(fmt.Sprint(found), want) {
			t.Errorf("%s: got %+v", text, found)
		}
	}
}

// Goal: the dry run names what only an exclusion leaves out. Method: the exclusions match one topic and one group; the control is a group
// that the pattern does not select anyway.
func TestPlanNamesExclusions(t *testing.T) {
	w := newWorld(t, connect.Config{
		"source.topics.regex": ".*", "source.topics.exclude": "_.*", "groups.regex": "g.*", "groups.exclude": "g2",
	})
	w.create("a", 1)
	w.create("_own", 1)
	for _, group := range []string{"g1", "g2", "other"} {
		w.commit(group, "a", 0, "")
	}
	env, plan := w.request(), mirror.Plan{Copied: map[string]int64{}}
	env.HasGroup = func(name string) bool { return name == "g1" }
	w.must(Plan(t.Context(), env, &plan))
	w.finds(plan, "topic _own", "source.topics.exclude is _.*", false)
	w.finds(plan, "group g2", "groups.exclude is g2", false)
	w.finds(plan, "group g1", "without joining", false)
	w.equal("the findings", len(plan.Findings), "3")
}

// Goal: only what may leave records of a topic uncopied reaches its readers. Method: one issue of each sort.
func TestDoubts(t *testing.T) {
	is := issues{}
	is.add(uncompared, "a")
	is.add(changing, "b")
	is.add(foreignOffsets, "c")
	is.add(issue{kind: kindGroup, what: "it is not copied", blocks: true}, "d")
	if got := is.doubts(); len(got) != 1 || !strings.Contains(got["a"], "new partitions") {
		t.Errorf("got %v", got)
	}
}

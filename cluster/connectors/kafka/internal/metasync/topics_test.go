package metasync

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/copier"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a copy gets the effective settings and follows changes, and keeps what belongs to this cluster. Method: changes on both sides.
func TestTopicsFollow(t *testing.T) {
	w := newWorld(t, nil)
	w.create("a", 2, "cleanup.policy=compact", "min.insync.replicas=2")
	w.create("_own", 1)
	w.refresh()
	w.healthy()
	a := w.topic("a")
	w.equal("the copy", []any{a.Partitions, a.Compacted, a.Settings["retention.ms"], a.Settings["min.insync.replicas"]},
		"[2 true 604800000 ]")
	w.equal("its origin", a.Origin, fmt.Sprint(mirror.Origin{Mirror: "old", Cluster: "there", Topic: w.Source.TopicInfo("a").TopicID}))
	w.equal("the copies", len(w.Logs.Topics()), "1")
	w.rests()

	w.must(w.Logs.Reshape(t.Context(), a, 0, map[string]*string{"local.retention.bytes": new("7")}))
	w.alter("a", "retention.ms", "1000")
	w.grow("a", 3)
	w.create("b", 1)
	w.refresh()
	a = w.topic("a")
	w.equal("the copy", []any{a.Partitions, a.Settings["retention.ms"], a.Settings["local.retention.bytes"]}, "[3 1000 7]")
	w.equal("the new topic", w.topic("b").Mirrored(), "true")
	w.restart()
	w.rests()
}

// Goal: Run refreshes by itself until it is stopped. Method: a topic that is created after the first refresh.
func TestRun(t *testing.T) {
	t.Parallel()
	s := sitetest.New(t)
	env := s.Env(nil)
	env.Target.Groups = new(sitetest.Committed)
	part := New(env)
	sitetest.Run(t, part)
	sitetest.Await(t, "it has listed the topics", func() bool { return sitetest.Warns(part, "no topic") })
	sitetest.Must(t, s.Source.CreateTopic("a", 1, nil))
	sitetest.Await(t, "the topic is mirrored", func() bool { return len(s.Logs.Topics()) == 1 && len(part.Warnings()) == 0 })
}

// Goal: a local topic is never touched, and the remedy works. Method: it is deleted.
func TestCollision(t *testing.T) {
	w := newWorld(t, nil)
	w.must(w.Logs.Create(t.Context(), []mirror.NewTopic{{Name: "a", Partitions: 1}})[0])
	w.create("a", 3)
	w.Produce("a", 0, "v")
	w.commit("g", "a", 1, "")
	w.refresh()
	w.lacks("a", mirror.StateStopped, "delete that topic here")
	w.equal("the local topic", []any{w.topic("a").Partitions, len(w.topic("a").Settings)}, "[1 0]")
	w.has("g", "")
	warnings, err := Finish(t.Context(), w.request(), nil)
	w.equal("a promotion of all", []any{len(warnings), err}, "[1 <nil>]")
	if _, err := Finish(t.Context(), w.request(), []string{"a"}); err == nil {
		t.Error("a promotion of that topic has no error")
	}
	w.Logs.Delete("a")
	w.refresh()
	w.healthy()
	w.equal("the copy", w.topic("a").Partitions, "3")
}

// Goal: a recreated topic neither reshapes the old copy nor moves its groups, until the copy is deleted. Method: with topic IDs, and with a
// broker from before them.
func TestRecreatedTopic(t *testing.T) {
	for name, versions := range map[string]*kversion.Versions{"with IDs": kversion.Stable(), "without": kversion.V2_7_0()} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, nil, kfake.MaxVersions(versions))
			w.create("a", 1)
			w.refresh()
			w.fill("a", 10, 10)
			w.commit("g", "a", 8, "")
			w.refresh()
			w.must(w.Source.DeleteTopic("a"))
			w.create("a", 4, "retention.ms=1")
			w.Client.PurgeTopicsFromClient("a")
			w.fill("a", 3, 0)
			w.commit("g", "a", 2, "")
			w.refresh()
			w.equal("the old copy", []any{w.topic("a").Partitions, w.topic("a").Settings["retention.ms"]}, "[1 604800000]")
			w.has("g", "a/0@8")

			w.Logs.Delete("a")
			w.refresh()
			w.equal("the new copy", []any{w.topic("a").Partitions, w.topic("a").Settings["retention.ms"]}, "[4 1]")
		})
	}
}

// Goal: once any task has found a topic to have diverged, its settings and groups stay, although its ID and its end look right. Method: a
// stop that is stored after the refresher has started; the control is another topic.
func TestDivergedTopic(t *testing.T) {
	w := newWorld(t, nil)
	for _, name := range []string{"a", "b"} {
		w.create(name, 1)
		w.refresh()
		w.fill(name, 10, 10)
		w.commit("g", name, 4, "")
	}
	w.refresh()
	w.healthy()
	p := w.topic("a").Partition(0)
	stop := mirror.Checkpoint{TopicID: p.ID.String(), Stop: mirror.Stop{Cause: string(copier.Diverged), Reason: "it differs"}}
	w.must(w.env().Store(t.Context(), connect.Position{Where: mirror.CheckpointName(p), Note: stop.Note()}))
	for _, name := range []string{"a", "b"} {
		w.commit("g", name, 8, "")
	}
	w.refresh()
	w.has("g", "a/0@4 b/0@8")
	w.warns("topic a: its groups' last offsets", "group lag")
	w.alter("a", "retention.ms", "1")
	w.refresh()
	w.equal("the retention", w.topic("a").Settings["retention.ms"], "604800000")
}

// Goal: settings that were read from a topic's successor do not reach the copy. Method: a recreation between the survey and that read.
func TestRecreatedDuringARefresh(t *testing.T) {
	w := newWorld(t, nil)
	w.create("a", 1)
	w.refresh()
	p := newPass(w.part.env, w.part.memory, nil)
	w.must(p.survey(t.Context()))
	w.must(w.Source.DeleteTopic("a"))
	w.create("a", 1, "retention.ms=1")
	w.must(p.copyTopics(t.Context()))
	w.equal("the retention", w.topic("a").Settings["retention.ms"], "604800000")
}

// Goal: promoted topics stay as they are, and a finished mirror takes no new names but still replaces a deleted copy. Method: two topics
// are promoted one after the other, with restarts.
func TestAfterPromotions(t *testing.T) {
	w := newWorld(t, nil)
	w.create("a", 1)
	w.create("b", 1)
	w.refresh()
	w.fill("a", 5, 5)
	w.promote("a")
	w.alter("a", "retention.ms", "1")
	w.grow("a", 2)
	w.commit("g", "a", 3, "")
	w.refresh()
	w.equal("the promoted topic", []any{w.topic("a").Partitions, w.topic("a").Settings["retention.ms"]}, "[1 604800000]")
	w.has("g", "")

	w.Logs.Delete("b")
	w.restart()
	w.refresh()
	w.equal("the deleted copy is back", w.topic("b").Mirrored(), "true")
	w.healthy()

	w.promote("b")
	w.create("c", 1)
	w.refresh()
	w.warns("topic c", "after all topics were promoted")
	warnings, err := Finish(t.Context(), w.request(), nil)
	w.equal("a repeated promotion", []any{len(warnings), err, len(w.Logs.Topics())}, "[1 <nil> 2]")

	w.Logs.Delete("a")
	w.restart()
	w.refresh()
	w.warns("topic a", "promoted and then deleted")
	w.listed = []string{"b", "c"}
	w.restart()
	w.refresh()
	w.equal("the topic that the settings name", w.topic("c").Mirrored(), "true")
	w.equal("the deleted topic", w.topic("a").Name, "")
}

// Goal: what the other cluster denies, and what this one rejects, costs only that topic and names the remedy. Method: injected errors.
func TestTopicsThatCannotBeCreated(t *testing.T) {
	w := newWorld(t, nil)
	for _, name := range []string{"fine", "secret", "large"} {
		w.create(name, 1)
	}
	w.listed = []string{"fine", "secret", "large", "absent"}
	w.restart()
	denial := w.fail(kmsg.DescribeConfigs, kerr.TopicAuthorizationFailed, kfake.Fault{Resource: "secret"})
	w.Logs.SetHook(func(_ context.Context, _ string, p mirror.Partition) error {
		return map[string]error{"large": errInjected}[p.Topic]
	})
	w.refresh()
	w.lacks("secret", mirror.StateWaiting, "DescribeConfigs on the topic")
	w.lacks("large", mirror.StateWaiting, "injected")
	w.lacks("absent", mirror.StateWaiting, "does not have it")
	w.equal("the copies", len(w.Logs.Topics()), "1")
	if _, err := Finish(t.Context(), w.request(), nil); !strings.Contains(fmt.Sprint(err), "topic secret") {
		t.Errorf("a promotion of all gets %v", err)
	}
	_, err := Finish(t.Context(), w.request(), []string{"fine"})
	w.must(err)

	denial.Remove()
	w.Logs.SetHook(nil)
	w.create("absent", 1)
	w.refresh()
	w.healthy()

	w.fail(kmsg.Metadata, kerr.TopicAuthorizationFailed, kfake.Fault{Topic: "fine"})
	if _, err := Finish(t.Context(), w.request(), nil); !strings.Contains(fmt.Sprint(err), "topic fine") {
		t.Errorf("a promotion that cannot copy the groups of a topic gets %v", err)
	}
}

// Goal: another cluster at the same address gets nothing copied. Method: a copy from a cluster with another ID.
func TestAnotherCluster(t *testing.T) {
	w := newWorld(t, nil)
	origin := mirror.Origin{Mirror: sitetest.Connector, Cluster: "elsewhere", Topic: record.TopicID{1}}
	w.must(w.Logs.Create(t.Context(), []mirror.NewTopic{{Name: "a", Partitions: 1, Origin: origin}})[0])
	w.create("b", 1)
	w.refresh()
	w.warns("bootstrap.servers leads to another cluster")
	w.equal("the copies", len(w.Logs.Topics()), "1")
}

// Goal: a promoted topic that is replaced here is named, since its original can no longer be watched. Method: delete it, and create it.
func TestPromotedTopicIsCreatedAnew(t *testing.T) {
	w := newGroupWorld(t)
	w.promote("a")
	w.refresh()
	w.healthy()
	w.Logs.Delete("a")
	w.must(w.Logs.Create(t.Context(), []mirror.NewTopic{{Name: "a", Partitions: 1}})[0])
	w.refresh()
	w.warns("topic a", "created anew here", "forgotten producer")
}

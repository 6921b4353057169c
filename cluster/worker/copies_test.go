//go:build node || integration

package worker_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a stopped sink of release 0.3.0 warns of topics that are deleted or created again. Method: a compacted and a captured topic.
// A new sink and a topic of plain events are the controls.
func TestCopiesOfReleasedSink(t *testing.T) {
	changes := new(far).plugins()[0]
	changes.Name, changes.Aliases, changes.Changes = "changes", nil, true
	withMember(t, cluster.Config{Connect: &worker.Config{Plugins: []connect.Plugin{changes}}}, func(w world) {
		compacted := client.NewTopic{Name: "t1", Partitions: 1, Configs: map[string]string{"cleanup.policy": "compact"}}
		w.ok(failed(w.m.Client().EnsureTopic(w.ctx, compacted)))
		w.produce("t2")
		w.produce("t3")
		w.create("captured", "class=changes topic=t2")
		w.create("events", "class=numbers topic=t3")
		w.create("old", "class=list topics.regex=t.")
		w.create("new", "class=list topics.regex=t.")
		w.ok(w.api().Stop(w.ctx, w.who, "old"))
		w.ok(worker.Untrack(w.ctx, w.api(), "old"))
		<-time.After(time.Second)
		w.ok(w.m.Client().DeleteTopic(w.ctx, "t3"))
		w.equal(w.status("old").Warnings, "[]")
		w.ok(w.m.Client().DeleteTopic(w.ctx, "t1"))
		w.ok(w.m.Client().DeleteTopic(w.ctx, "t2"))
		w.produce("t2")
		w.has(w.status("old").Warnings, "t1 was deleted", "t2 was created again")
		w.equal(len(w.status("new").Warnings), "1")
		w.has(w.status("new").Warnings, "t2 was deleted and created again")
		w.ok(w.api().ResetTopics(w.ctx, w.who, "old"))
		w.equal(len(w.status("old").Warnings), "1")
	})
}

// Goal: no record takes a route that is not stored, unless its readers are warned. Method: a definition without room, and with little.
func TestRoutesWithoutRoom(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.create("h", "class=hook topic=t password=sesame value.converter=string "+
			"transforms=r transforms.r.type=RegexRouter transforms.r.regex=t transforms.r.replacement=u")
		post := func(free int) error {
			w.ok(worker.LeaveRoom(w.ctx, w.api(), "h", free))
			return failed(w.api().Receive(w.ctx, "h", connect.Request{Query: map[string][]string{"password": {"sesame"}}, Body: []byte("a")}))
		}
		warnings := func() []string { return worker.CaptureState(w.api).Others(w.ctx, "u")["u"][0].Warnings }
		w.has(post(1), "takes no records")
		w.holds("u", "")
		w.ok(post(1000))
		w.start()
		w.has(warnings(), "too many topics")
		w.ok(w.api().ResetTopics(w.ctx, w.who, "h"))
		w.ok(post(60_000))
		w.equal(warnings(), "[]")
	})
}

// Goal: a sink warns that a plain topic was created again. Method: it is paused meanwhile; the warning outlasts a restart, but no hour.
func TestRecreatedInput(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.ctx = w.t.Context()
		w.produce("t", "1")
		w.create("s", "class=list topics=t")
		<-time.After(5 * time.Second)
		w.ok(w.api().Pause(w.ctx, w.who, "s"))
		w.equal(w.status("s").Warnings, "[]")
		w.ok(w.m.Client().DeleteTopic(w.ctx, "t"))
		w.produce("t", "5")
		w.has(w.status("s").Warnings, "t was deleted and created again")
		w.ok(w.api().Resume(w.ctx, w.who, "s"))
		<-time.After(5 * time.Second)
		w.ok(w.api().Pause(w.ctx, w.who, "s"))
		w.start()
		w.has(w.status("s").Warnings, "t was deleted and created again")
		<-time.After(time.Hour)
		w.equal(w.status("s").Warnings, "[]")
	})
}

// Goal: a sink says that it cannot remember all its inputs, and the remedy works. Method: long names, and then a narrower pattern.
func TestInputsWithoutRoom(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		name := func(i int) string { return fmt.Sprintf("t%02d%0230d", i, 0) }
		for i := range 70 {
			w.produce(name(i))
		}
		w.create("s", "class=list topics.regex=t.*")
		<-time.After(5 * time.Second)
		w.has(w.status("s").Warnings, "too many topics")
		w.equal(w.status("s").Degraded.Warnings, "0")
		w.ok(w.patch("s", "topics.regex", "t6.*"))
		<-time.After(5 * time.Second)
		w.equal(w.status("s").Warnings, "[]")
		w.ok(w.m.Client().DeleteTopic(w.ctx, name(69)))
		w.produce(name(69))
		w.has(w.status("s").Warnings, "was deleted and created again")
	})
}

//go:build node || integration

package security

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: republishing gives a user nothing that forwarding the messages would not. Method: a user who may alter a stream gets one
// permission after the other; reserved destinations stay closed to an administrator.
func TestNATSRepublishing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, ann := w.natsAdmin(t), w.natsAs(t, "ann")
	admin.makeStream("secret")
	republish := func(u *natsUser, destination string) error {
		_, err := u.js.UpdateStream(within(t), js.StreamConfig{
			Name: "secret", Subjects: []string{"secret.>"}, RePublish: &js.RePublish{Source: "secret.*", Destination: destination},
		})
		return err
	}
	denied := func(what string) {
		t.Helper()
		if err := republish(ann, "out.$1"); err == nil || !strings.Contains(err.Error(), "permissions violation") {
			t.Errorf("%s: %v", what, err)
		}
	}
	w.allow(t, "ann", access.Topic, "secret", access.AlterConfigs, access.Describe)
	w.allow(t, "ann", access.Subject, "out.>", access.Write)
	denied("without Read on the topic")
	w.forget(t, "ann", access.Subject)
	w.allow(t, "ann", access.Topic, "secret", access.Read)
	w.allow(t, "ann", access.Subject, "out.a", access.Write)
	denied("with Write on a part of the destination")
	w.allow(t, "ann", access.Subject, "out.*", access.Read, access.Write)
	check(t, republish(ann, "out.$1"))

	heard := ann.listen("out.*")
	_, err := w.Client().Produce(within(t), client.Record{Topic: "secret", Key: []byte("a"), Value: []byte("from another protocol")})
	check(t, err)
	if m := ann.next(heard); m.Subject != "out.a" || string(m.Data) != "from another protocol" {
		t.Errorf("got %s %q", m.Subject, m.Data)
	}
	for _, destination := range []string{"_INBOX.$1", "_INBOX_ann.$1", "$KV.b.$1", "$JS.API.$1", "$ACTOR.$1", "_SEALED_.$1", "$1.a.b"} {
		if republish(admin, destination) == nil {
			t.Errorf("%s is accepted", destination)
		}
	}
}

// Goal: replacing or ending a schedule needs Delete through any protocol, and copying a source Read. A denied message takes its atomic
// batch with it. Method: a user with Write gets one permission after the other.
func TestNATSSchedulesAndBatches(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, ann := w.natsAdmin(t), w.natsAs(t, "ann")
	s, err := admin.js.CreateStream(within(t), js.StreamConfig{
		Name: "jobs", Subjects: []string{"jobs.>"}, AllowMsgSchedules: true, AllowAtomicPublish: true,
	})
	check(t, err)
	w.allow(t, "ann", access.Topic, "jobs", access.Write)
	check(t, ann.PublishMsg(&nats.Msg{Subject: "jobs.a", Header: nats.Header{"Nats-Batch-Id": {"b"}, "Nats-Batch-Sequence": {"1"}}}))
	for _, header := range []nats.Header{
		{"Nats-Schedule": {"@hourly"}, "Nats-Schedule-Target": {"jobs.out"}},
		{"Nats-Scheduler": {"jobs.other"}, "Nats-Schedule-Next": {"purge"}},
		{"Nats-Batch-Id": {"b"}, "Nats-Batch-Sequence": {"2"}, "Nats-Batch-Commit": {"1"}, "Nats-Rollup": {"sub"}},
	} {
		response, err := ann.RequestMsg(&nats.Msg{Subject: "jobs.b", Header: header}, patience)
		if check(t, err); !strings.Contains(string(response.Data), `"code":403`) {
			t.Errorf("%v: %s", header, response.Data)
		}
	}
	produce := func(headers ...record.Header) error {
		_, err := w.goClient(t, remote.WithTLS(w.certificateOf(t, "ann"))).Produce(within(t), client.Record{Topic: "jobs", Headers: headers})
		return err
	}
	if produce(record.Header{Key: "Nats-Scheduler", Value: []byte("jobs.other")}) == nil {
		t.Error("a gRPC client may end a schedule")
	}
	w.allow(t, "ann", access.Topic, "jobs", access.Delete)
	schedule := []js.PublishOpt{js.WithScheduleCron("@hourly"), js.WithScheduleTarget("jobs.out"), js.WithScheduleSource("jobs.secret")}
	_, err = ann.js.Publish(within(t), "jobs.b", nil, schedule...)
	source := record.Header{Key: "Nats-Schedule-Source", Value: []byte("jobs.secret")}
	if err == nil || produce(record.Header{Key: "Nats-Schedule", Value: []byte("@hourly")}, source) == nil {
		t.Error("a schedule may copy a source without Read")
	}
	info, err := s.Info(within(t))
	if check(t, err); info.State.Msgs != 0 {
		t.Errorf("%d messages are stored", info.State.Msgs)
	}
	w.allow(t, "ann", access.Topic, "jobs", access.Read)
	_, err = ann.js.Publish(within(t), "jobs.b", nil, schedule...)
	check(t, errors.Join(err, produce(source)))
}

func (w *world) health(t *testing.T) string {
	t.Helper()
	state, err := w.Client().ClusterState(within(t))
	check(t, err)
	return fmt.Sprint(state.Checks)
}

// Goal: republishing stops while its owner lacks a permission, health says so, and both remedies work. Method: a message after each
// change; the subscriber's next one shows that the earlier ones were dropped.
func TestNATSRepublishingFollowsItsOwner(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, ann := w.natsAdmin(t), w.natsAs(t, "ann")
	s, heard := admin.makeStream("secret"), admin.listen("out.*")
	plain := js.StreamConfig{Name: "secret", Subjects: []string{"secret.>"}}
	republished := plain
	republished.RePublish = &js.RePublish{Source: "secret.*", Destination: "out.$1"}
	update := func(u *natsUser, c js.StreamConfig) {
		t.Helper()
		_, err := u.js.UpdateStream(within(t), c)
		check(t, err)
	}
	publish := func(text string, works bool) {
		t.Helper()
		_, err := admin.js.Publish(within(t), "secret.a", []byte(text))
		check(t, err)
		_, err = s.Info(within(t)) // the stream has passed the message
		if check(t, err); works && string(admin.next(heard).Data) != text {
			t.Fatalf("%s: an earlier message was republished", text)
		}
		if health := w.health(t); strings.Contains(health, "stream secret does not republish") == works {
			t.Errorf("%s: health says %s", text, health)
		}
	}
	grant := func() {
		w.allow(t, "ann", access.Topic, "secret", access.AlterConfigs, access.Read)
		w.allow(t, "ann", access.Subject, "out.*", access.Write)
	}
	grant()
	update(ann, republished)
	for _, kind := range []access.Kind{access.Topic, access.Subject} {
		w.forget(t, "ann", kind)
		publish("without an ACL for the "+kind.String(), false)
		grant()
		publish("with it again", true)
	}
	w.forget(t, "ann", access.Topic)
	republished.Description = "an update of something else"
	update(admin, republished)
	publish("after that update", false)
	update(admin, plain)
	update(admin, republished)
	publish("of the admin", true)
}

// Goal: a stream captures advisories only for a user who may, also if 0.3.0 has stored it, and no request names another owner. Method:
// the program stores the settings as that release would; the first advisory in the stream must be from after the remedy.
func TestNATSAdvisoriesNeedAnOwner(t *testing.T) {
	t.Parallel()
	const subject, problem = "$JS.EVENT.ADVISORY.STREAM.CREATED.*", "stream old stores no advisories"
	w := newWorld(t)
	admin, eve := w.natsAdmin(t), w.natsAs(t, "eve")
	_, err := w.Client().CreateTopic(within(t), client.NewTopic{
		Name: "old", Partitions: 1, Configs: map[string]string{"stream.config": `{"subjects":["` + subject + `"]}`},
	})
	check(t, err)
	w.allow(t, "eve", access.Topic, "old", access.AlterConfigs, access.Read)
	w.allow(t, "eve", access.Subject, ">", access.Read)
	check(t, w.goClient(t, remote.WithTLS(w.certificateOf(t, "eve"))).AlterConfigs(within(t), client.ConfigChange{
		Topic: "old", Set: map[string]string{"stream.config": `{"subjects":["` + subject + `"],"advisory_owner":{}}`},
	}))
	heard := admin.listen(subject)
	create := func(name string, captured bool) {
		t.Helper()
		admin.makeStream(name)
		admin.next(heard)
		if health := w.health(t); strings.Contains(health, problem) == captured {
			t.Errorf("%s: health says %s", name, health)
		}
	}
	create("unowned", false)

	w.allow(t, "eve", access.Cluster, access.ClusterName, access.Alter)
	var old js.Stream
	for _, subject := range []string{"other", subject} {
		old, err = eve.js.UpdateStream(within(t), js.StreamConfig{Name: "old", Subjects: []string{subject}})
		check(t, err)
	}
	letters, err := old.OrderedConsumer(within(t), js.OrderedConsumerConfig{})
	check(t, err)
	expect := func(name string) {
		t.Helper()
		m, err := letters.Next(js.FetchMaxWait(patience))
		if check(t, err); !strings.HasSuffix(m.Subject(), "."+name) {
			t.Errorf("got %s, want %s", m.Subject(), name)
		}
	}
	create("owned", true)
	expect("owned")
	w.forget(t, "eve", access.Cluster)
	create("revoked", false)
	w.allow(t, "eve", access.Cluster, access.ClusterName, access.Alter)
	create("granted", true)
	expect("granted")
}

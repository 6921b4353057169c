//go:build node || integration

package security

import (
	"errors"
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

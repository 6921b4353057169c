//go:build node || integration

package security

import (
	"strings"
	"testing"

	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a mirror or a source copies only while the user who added it may read the origin, and both remedies work. Method: a message
// after each change of the ACLs.
func TestNATSCopiesFollowTheirOwner(t *testing.T) {
	t.Parallel()
	for _, c := range []js.StreamConfig{
		{Name: "hers", Mirror: &js.StreamSource{Name: "secret"}}, {Name: "hers", Sources: []*js.StreamSource{{Name: "secret"}}},
	} {
		w := newWorld(t)
		admin, ann := w.natsAdmin(t), w.natsAs(t, "ann")
		admin.makeStream("secret")
		expect := func(copies uint64, denied bool) {
			t.Helper()
			_, err := admin.js.Publish(within(t), "secret.a", nil)
			check(t, err)
			clustertest.Await(t, "the copies and the error", func() bool {
				s, err := admin.js.Stream(within(t), "hers")
				check(t, err)
				info := s.CachedInfo()
				problem := append(info.Sources, info.Mirror)[0].Error
				return info.State.Msgs == copies && denied == (problem != nil && strings.Contains(problem.Description, "may not read"))
			})
		}
		w.allow(t, "ann", access.Topic, "hers", access.Create, access.Read)
		if _, err := ann.js.CreateStream(within(t), c); err == nil || !strings.Contains(err.Error(), "permissions violation") {
			t.Fatalf("without Read on the origin: %v", err)
		}
		w.allow(t, "ann", access.Topic, "secret", access.Read)
		_, err := ann.js.CreateStream(within(t), c)
		check(t, err)
		expect(1, false)
		c.Description = "this update leaves the owner"
		_, err = admin.js.UpdateStream(within(t), c)
		check(t, err)
		w.forget(t, "ann", access.Topic)
		expect(1, true)
		w.allow(t, "ann", access.Topic, "secret", access.Read)
		expect(3, false)
		w.forget(t, "ann", access.Topic)
		expect(3, true)
		_, err = admin.js.UpdateStream(within(t), c)
		check(t, err)
		expect(5, false)
	}
}

// Goal: no other protocol gets around those checks. Method: a gRPC client sets a source with and without the permissions, names a super
// user as its owner, and writes the header from which a source learns its position.
func TestNATSSourcesThroughOtherProtocols(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, eve := w.natsAdmin(t), w.goClient(t, remote.WithTLS(w.certificateOf(t, "eve")))
	admin.makeStream("secret", "text")
	topic := client.NewTopic{Name: "hers", Partitions: 1, Configs: map[string]string{
		"stream.config": `{"sources":[{"name":"secret","owner":{"name":"admin","super":true}}]}`,
	}}
	w.allow(t, "eve", access.Topic, "hers", access.Create, access.Write)
	if _, err := eve.CreateTopic(within(t), topic); err == nil {
		t.Fatal("a source needs no Read")
	}
	w.allow(t, "eve", access.Topic, "secret", access.Read)
	_, err := eve.CreateTopic(within(t), topic)
	check(t, err)
	_, err = eve.Produce(within(t), client.Record{Topic: "hers"})
	check(t, err)
	forged := client.Record{Topic: "hers", Headers: []record.Header{{Key: "Nats-Stream-Source", Value: []byte("secret 9 > > a tag")}}}
	if _, err := eve.Produce(within(t), forged); err == nil {
		t.Error("a user without Delete may move a source")
	}
	w.forget(t, "eve", access.Topic)
	clustertest.Await(t, "health names the owner", func() bool { return strings.Contains(w.health(t), `user "eve"`) })
}

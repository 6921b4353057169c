//go:build node || integration

package security

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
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
	topic.Name = mailbox.Topic("shop", "cart")
	w.allow(t, "eve", access.Topic, topic.Name, access.Create, access.Write)
	if _, err := eve.CreateTopic(within(t), topic); err == nil || !strings.Contains(err.Error(), "changelog") {
		t.Errorf("a source of a mailbox, without Write on its changelog: %v", err)
	}
	w.forget(t, "eve", access.Topic)
	clustertest.Await(t, "health names the owner", func() bool { return strings.Contains(w.health(t), `user "eve"`) })
}

// awaitCopies waits until a stream has so many messages, and the error of its first source has a text; "" stands for no error.
func (u *natsUser) awaitCopies(stream string, messages uint64, problem string) {
	u.t.Helper()
	clustertest.Await(u.t, "the copies and the error "+problem, func() bool {
		s, err := u.js.Stream(within(u.t), stream)
		check(u.t, err)
		info := s.CachedInfo()
		got := info.Sources[0].Error
		return info.State.Msgs == messages && (got == nil) == (problem == "") && (got == nil || strings.Contains(got.Description, problem))
	})
}

// Goal: a source removes messages only for an owner with Delete, and only with a rollup that its origin obeys. Method: a rollup of all,
// written before and after the origin allows rollups; an update by the admin and both remedies.
func TestNATSSourcesNeedDeleteForRollups(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, ann := w.natsAdmin(t), w.natsAs(t, "ann")
	origin := admin.makeStream("origin", "first").CachedInfo().Config
	c := js.StreamConfig{Name: "all", AllowRollup: true, Sources: []*js.StreamSource{{Name: "origin"}}}
	update := func(c js.StreamConfig) {
		_, err := admin.js.UpdateStream(within(t), c)
		check(t, err)
	}
	rollUp := func() {
		_, err := admin.js.PublishMsg(within(t), &nats.Msg{Subject: "origin.x", Header: nats.Header{"Nats-Rollup": {"all"}}})
		check(t, err)
	}
	w.allow(t, "ann", access.Topic, "origin", access.Read)
	w.allow(t, "ann", access.Topic, "all", access.Create, access.Read, access.Write)
	_, err := ann.js.CreateStream(within(t), c)
	check(t, err)
	inert := client.Record{Topic: "origin", Headers: []record.Header{{Key: "Nats-Rollup", Value: []byte("all")}}}
	_, err = w.Client().Produce(within(t), inert)
	check(t, err)
	admin.awaitCopies("all", 2, "")

	origin.AllowRollup, c.Description = true, "this update leaves the owner"
	update(origin)
	update(c)
	rollUp()
	admin.awaitCopies("all", 2, "may not delete")
	w.allow(t, "ann", access.Topic, "all", access.Delete)
	admin.awaitCopies("all", 1, "")

	w.revoke(t, "ann", access.Topic, "all", access.Delete)
	rollUp()
	admin.awaitCopies("all", 1, "may not delete")
	update(js.StreamConfig{Name: "all", AllowRollup: true})
	update(c)
	_, err = admin.js.Publish(within(t), "origin.x", nil)
	check(t, err)
	admin.awaitCopies("all", 2, "")
}

// Goal: copying counts towards the quota of its owner in all streams, and loses nothing. Method: a kilobyte a second, and a message of
// 64 KiB in one stream. The owner's next stream waits until the quota is raised; the admin's does not.
func TestNATSSourcesCountTowardsQuotas(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, ann := w.natsAdmin(t), w.natsAs(t, "ann")
	admin.makeStream("origin", strings.Repeat("x", 64<<10))
	w.allow(t, "ann", access.Topic, "origin", access.Read)
	create := func(u *natsUser, name string) {
		w.allow(t, "ann", access.Topic, name, access.Create, access.Read)
		_, err := u.js.CreateStream(within(t), js.StreamConfig{Name: name, Sources: []*js.StreamSource{{Name: "origin"}}})
		check(t, err)
	}
	w.limit(t, "ann", 1<<10)
	create(ann, "first")
	admin.awaitCopies("first", 1, "")
	create(ann, "second")
	admin.awaitCopies("second", 0, `quota of user "ann"`)
	create(admin, "free")
	admin.awaitCopies("free", 1, "")
	w.limit(t, "ann", 1<<30)
	admin.awaitCopies("second", 1, "")
}

//go:build node || integration

package security

import (
	"strings"
	"testing"

	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/proto/access"
)

// Goal: Read on every subject reveals no advisory about a stream or consumer that the user may not describe, neither by subscribing nor
// by capturing. Method: the admin works on hidden and visible ones in turn, so the next
// advisory that the user gets must be about the visible one.
func TestNATSAdvisoriesFollowACLs(t *testing.T) {
	t.Parallel()
	const prefix = "$JS.EVENT.ADVISORY."
	w := newWorld(t)
	admin, eve, ctx := w.natsAdmin(t), w.natsAs(t, "eve"), within(t)
	w.allow(t, "eve", access.Subject, ">", access.Read, access.Write)
	w.allow(t, "eve", access.Topic, "hers", access.Describe)
	w.allow(t, "eve", access.Group, "hers", access.Describe)
	w.allow(t, "eve", access.Topic, "trap", access.Create, access.Read)
	if got := eve.ask("$JS.API.STREAM.CREATE.trap", `{"name":"trap","subjects":["`+prefix+`>"]}`); !strings.Contains(got, `"code":403`) {
		t.Errorf("capturing without Alter on the cluster: %s", got)
	}
	trap, err := eve.js.CreateStream(ctx, js.StreamConfig{Name: "trap", Subjects: []string{"$JS.*.ADVISORY.STREAM.>"}, NoAck: true})
	check(t, err)
	kept, err := admin.js.CreateStream(ctx, js.StreamConfig{Name: "kept", Subjects: []string{prefix + "CONSUMER.MSG_TERMINATED.>"}})
	check(t, err)
	heard := eve.listen(prefix + ">")
	expect := func(want string) {
		t.Helper()
		if got := eve.next(heard).Subject; got != prefix+want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	secret, hers := admin.makeStream("secret", "text"), admin.makeStream("hers", "text")
	expect("STREAM.CREATED.hers")
	_, err = secret.CreateConsumer(ctx, js.ConsumerConfig{Durable: "hers"})
	check(t, err)
	_, err = hers.CreateConsumer(ctx, js.ConsumerConfig{Durable: "secret"})
	check(t, err)
	c, err := hers.CreateConsumer(ctx, js.ConsumerConfig{Durable: "hers"})
	check(t, err)
	expect("CONSUMER.CREATED.hers.hers")
	m, err := c.Next()
	check(t, err)
	check(t, m.TermWithReason("it quotes the text"))
	check(t, hers.DeleteConsumer(ctx, "hers"))
	expect("CONSUMER.DELETED.hers.hers")

	letters, err := kept.OrderedConsumer(ctx, js.OrderedConsumerConfig{})
	check(t, err)
	_, err = letters.Next(js.FetchMaxWait(patience))
	check(t, err)
	if info, err := trap.Info(ctx); err != nil || info.State.Msgs > 0 {
		t.Errorf("a stream whose subject does not name them has captured advisories: %+v, %v", info, err)
	}
}

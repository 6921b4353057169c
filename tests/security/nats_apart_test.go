//go:build node || integration

package security

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/proto/access"
)

// Goal: users are kept apart, even from one who may publish and subscribe to every plain subject and knows their inboxes: that one
// hears no request, answer, delivery or key, and nothing that it sends reaches an inbox. Method: the admin works while it listens.
// A publish to a plain subject, which it does hear, is the negative control.
func TestNATSKeepsUsersApart(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, eve, ctx := w.natsAdmin(t), w.natsAs(t, "eve"), within(t)
	w.allow(t, "eve", access.Subject, ">", access.Read, access.Write)
	w.allow(t, "eve", access.Topic, "hers", access.Read)
	w.allow(t, "eve", access.Group, "hers", access.Read)
	admin.makeStream("hers", "invented")
	orders := admin.makeStream("orders", "secret")
	const known = "_INBOX.known"
	all := eve.listen(">")
	ears := []*nats.Subscription{all, eve.listen("*.>"), eve.listen("_INBOX.>"), eve.listen(known), eve.listen("deliveries")}

	kv, err := admin.js.CreateKeyValue(ctx, js.KeyValueConfig{Bucket: "settings"})
	check(t, err)
	_, err = kv.PutString(ctx, "k", "secret")
	check(t, err)
	inbox, deliveries := admin.listen(known), admin.listen("deliveries")
	_, err = orders.CreateConsumer(ctx, js.ConsumerConfig{Durable: "c"})
	check(t, err)
	check(t, admin.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.orders.c", known, nil))
	pulled := admin.next(inbox)
	_, err = orders.CreatePushConsumer(ctx, js.ConsumerConfig{Durable: "p", DeliverSubject: "deliveries"})
	check(t, err)
	admin.next(deliveries)
	eve.gotNothing(ears...)

	events := admin.listen("$JS.EVENT.ADVISORY.STREAM.>")
	if got := w.natsAs(t, "eve").ask(pulled.Reply, "+ACK"); got != "503" {
		t.Errorf("an acknowledgement for somebody else: %s", got)
	}
	check(t, eve.Publish(known, []byte("invented")))
	check(t, eve.Publish("$JS.EVENT.ADVISORY.STREAM.DELETED.orders", []byte("invented")))
	mine := eve.listen("_INBOX.mine")
	check(t, eve.PublishRequest("$JS.API.STREAM.INFO.hers", "deliveries", nil))
	eve.next(ears[4])
	_, err = eve.js.CreatePushConsumer(ctx, "hers", js.ConsumerConfig{Durable: "hers", DeliverSubject: known})
	check(t, err)
	eve.next(ears[3]) // her own publish
	eve.next(ears[3]) // and her delivery
	eve.gotNothing(mine)
	admin.gotNothing(inbox, deliveries, events)

	_, err = admin.js.Publish(ctx, "orders.x", nil)
	check(t, err)
	heard := eve.next(all)
	for heard.Subject != "orders.x" { // what she has caused herself
		heard = eve.next(all)
	}
	if heard.Reply != "" {
		t.Errorf("a subscriber may answer for the stream, to %s", heard.Reply)
	}
}

// Goal: permissions count at the moment of a delivery, whoever has made the consumer. Method: the ACLs of a user come and go
// while it subscribes, waits with a pull, and listens to a push consumer whose maker has left.
func TestNATSFollowsTheRules(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	maker, admin, ann, ctx := w.natsAdmin(t), w.natsAdmin(t), w.natsAs(t, "ann"), within(t)
	orders := maker.makeStream("orders", "first")
	_, err := orders.CreatePushConsumer(ctx, js.ConsumerConfig{Durable: "push", DeliverSubject: "deliveries"})
	check(t, err)
	_, err = orders.CreateConsumer(ctx, js.ConsumerConfig{Durable: "pull", DeliverPolicy: js.DeliverNewPolicy})
	check(t, err)
	maker.Close()
	w.allow(t, "ann", access.Subject, "deliveries", access.Read)
	w.allow(t, "ann", access.Topic, "orders", access.Read)
	pushed, pulled := ann.listen("deliveries"), ann.listen(nats.NewInbox())
	const next = "$JS.API.CONSUMER.MSG.NEXT.orders.pull"
	if got := ann.ask(next, ""); !strings.HasPrefix(got, "403") || !strings.Contains(got, `group "pull"`) {
		t.Errorf("a pull without the group: %s", got)
	}
	if got := ann.ask("orders.x", "no"); !strings.Contains(got, natsDenied) {
		t.Errorf("a publish of a reader: %s", got)
	}
	ann.gotNothing(pushed)

	w.allow(t, "ann", access.Group, "pu…", access.Read)
	first := ann.next(pushed)
	_, err = ann.js.CreatePushConsumer(ctx, "orders", js.ConsumerConfig{Durable: "put", DeliverSubject: "elsewhere"})
	if err == nil || !strings.Contains(err.Error(), `subject "elsewhere"`) {
		t.Errorf("a deliver subject without Write: %v", err)
	}
	check(t, ann.PublishRequest(next, pulled.Subject, nil))
	ann.settle()
	w.forget(t, "ann", access.Group)
	_, err = admin.js.Publish(ctx, "orders.x", []byte("second"))
	check(t, err)
	if got := statusAndPayload(ann.next(pulled)); !strings.HasPrefix(got, "403") {
		t.Errorf("a pull that has lost its right: %s", got)
	}
	if got := ann.ask(first.Reply, "+ACK"); got != "503" {
		t.Errorf("an acknowledgement without the group: %s", got)
	}
	if m := admin.next(admin.listen("deliveries")); string(m.Data) != "second" || admin.ask(next, "") != "second" {
		t.Errorf("what ann has not got is lost: %q", m.Data)
	}
	ann.gotNothing(pushed, pulled)
	w.forget(t, "ann", access.Subject)
	ann.isTold(`Permissions Violation for Subscription to "deliveries"`)
}

// Goal: a quota of bytes slows pulls, pushes and gets. Method: one of a kilobyte a second, and messages of 64 KiB. After the first,
// which is charged when it is sent, the next is seconds away; the admin, who has no quota, gets it meanwhile.
func TestNATSQuotas(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin, ctx, large := w.natsAdmin(t), within(t), strings.Repeat("x", 64<<10)
	orders := admin.makeStream("orders", large)
	w.allow(t, "ann", access.Topic, "orders", access.Read)
	w.allow(t, "ann", access.Group, "*", access.Read)
	check(t, w.Client().AlterQuotas(ctx, access.QuotaChange{
		Entity: access.Entity{User: access.Party{Name: "ann"}}, Set: map[string]float64{access.FetchBytes: 1 << 10},
	}))
	_, err := orders.CreateConsumer(ctx, js.ConsumerConfig{Durable: "pull"})
	check(t, err)
	begun := time.Now()
	puller, getter, pushee := w.natsAs(t, "ann"), w.natsAs(t, "ann"), w.natsAs(t, "ann")
	pulled, got, pushed := puller.listen("_INBOX.a"), getter.listen("_INBOX.b"), pushee.listen("_INBOX.c")
	check(t, puller.PublishRequest("$JS.API.CONSUMER.MSG.NEXT.orders.pull", pulled.Subject, []byte("9")))
	check(t, getter.PublishRequest("$JS.API.DIRECT.GET.orders.orders.x", got.Subject, nil))
	_, err = orders.CreatePushConsumer(ctx, js.ConsumerConfig{Durable: "push", DeliverSubject: pushed.Subject})
	check(t, err)
	puller.next(pulled)
	getter.next(got)
	pushee.next(pushed)

	check(t, getter.PublishRequest("$JS.API.DIRECT.GET.orders.orders.x", got.Subject, nil))
	_, err = admin.js.Publish(ctx, "orders.x", []byte("second"))
	check(t, err)
	_, err = orders.CreateConsumer(ctx, js.ConsumerConfig{Durable: "free", DeliverPolicy: js.DeliverLastPolicy})
	check(t, err)
	if got := admin.ask("$JS.API.CONSUMER.MSG.NEXT.orders.free", ""); got != "second" {
		t.Errorf("the admin gets %.20q", got)
	}
	for _, s := range []*nats.Subscription{pulled, got, pushed} {
		if n, _, _ := s.Pending(); n > 0 && time.Since(begun) < 5*time.Second {
			t.Errorf("%s is not slowed", s.Subject)
		}
	}
}

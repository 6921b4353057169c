package browser

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	natsconnectors "github.com/millstream-io/millstream/cluster/connectors/nats"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
)

var _ = addSights("mirrors",
	func(s *shop) {
		old := s.mirror("invoices", "orders", "shipments") // orders exists here, which the mirror must report
		old.commit("audit"+markup, "invoices", 1)
	},
	sight{"mirrors", "mirrors", func(b *tab) { b.sees("td", "orders") }},
	sight{"mirror", "mirrors/old", func(b *tab) { b.sees(".problem", "orders"); b.sees("tbody tr", "invoicesfollowing") }},
	sight{"verified", "mirrors/old", func(b *tab) { b.press("Verify"); b.sees("[aria-label='Verified topics']", "equal") }},
	sight{"promote", "mirrors/old", func(b *tab) { b.press("Promote invoices") }},
	sight{"mirrored-topic", "topics/invoices", func(b *tab) { b.sees(".heading", "Read-only") }},
)

// mirror starts another node with one record in each of some topics, and mirrors it under the name old.
func (s *shop) mirror(topics ...string) *shop {
	s.t.Helper()
	old := openMember(s.t)
	old.topics(1, topics...)
	for _, topic := range topics {
		old.write(topic, "ann", "first")
	}
	s.post("/connectors", fmt.Sprintf(`{"name":"old","config":{"connector.class":"mirror","bootstrap.servers":%q,
		"refresh.interval.ms":"200"}}`, old.KafkaAddr()))
	return old
}

// Goal: a mirror is watched, paused, resumed, verified and promoted in the page, and a promotion needs its confirmation. Method: a second
// node is the source, and a write shows whether a topic is promoted.
func TestMirrorPage(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	old := s.mirror("invoices", "shipments")
	writable := func(topic string) bool {
		_, err := s.Client().Produce(t.Context(), client.Record{Topic: topic, Value: []byte("local")})
		return err == nil
	}
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("topics")
	b.sees("tbody tr", "invoicesmirrored")
	b.visit("mirrors")
	b.press("old")
	b.sees("tbody tr", "invoicesfollowing")
	b.press("Pause")
	b.press("Pause")
	b.sees(".problem", "the mirror is paused")
	old.write("invoices", "bob", "second")
	b.press("Resume")
	b.press("Resume")
	b.sees(".heading .badge", "following")
	b.press("Verify")
	b.sees("[aria-label='Verified topics'] tr", "shipmentsequal1")

	b.press("Promote invoices")
	b.fill("Type", "old")
	b.press("Promote")
	b.await("document.querySelector('dialog[open]') && document.activeElement.name === 'name'")
	if writable("invoices") {
		t.Fatal("the wrong word has promoted the topic")
	}
	b.fill("Type", "invoices")
	b.press("Promote")
	b.sees("[aria-label='Promoted topics'] tr", "invoicespromoted2")
	if !writable("invoices") || writable("shipments") {
		t.Error("not exactly invoices is promoted")
	}
	b.pictureBothWidths("promoted")
}

// Goal: a stopped topic shows outside the mirror's page too, and no request cancels a promotion that runs. Method: a topic's name is
// taken here, and the mirror is paused while it lacks a record.
func TestMirrorTrouble(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.topics(1, "orders")
	old := s.mirror("invoices", "orders")
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("health")
	b.sees("#status", "needs attention")
	b.sees(".findings li", "old is degraded")
	b.visit("connectors")
	b.sees("tbody tr .badge", "degraded")

	b.visit("mirrors/old")
	b.sees("tbody tr", "invoicesfollowing")
	b.press("Pause")
	b.press("Pause")
	b.sees(".problem", "the mirror is paused")
	old.write("invoices", "bob", "second")
	b.press("Promote invoices")
	b.fill("Type", "invoices")
	b.press("Promote")
	b.sees("button[aria-disabled=true]", "Verify")
}

// Goal: the page says what the copy of a stream may lack, and shows no lag of zero while nobody looks. Method: a second node has a work
// queue of one message, which overflows while the mirror is paused.
func TestMirrorMayLack(t *testing.T) {
	browser, old := startBrowser(t), openMember(t)
	connectors := worker.Config{Plugins: []connect.Plugin{natsconnectors.Mirror()}}
	s := &shop{Member: clustertest.Start(t, cluster.Config{HTTP: "127.0.0.1:0", NATS: "127.0.0.1:0", Connect: &connectors}), t: t}
	js := old.jetStream()
	jobs := jetstream.StreamConfig{Name: "jobs", Subjects: []string{"jobs.*"}, Retention: jetstream.WorkQueuePolicy, MaxMsgs: 1}
	_, err := js.CreateStream(t.Context(), jobs)
	check(t, err)
	s.post("/connectors", fmt.Sprintf(`{"name":"old","config":{"connector.class":"nats-mirror","url":"nats://%s",
		"refresh.interval.ms":"200"}}`, old.NATSAddr()))
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("mirrors/old")
	b.sees("tbody tr", "jobsfollowing")
	b.press("Pause")
	b.press("Pause")
	b.sees(".problem", "the mirror is paused")
	b.sees("tbody td", "unknown")
	for range 100 {
		_, err = js.Publish(t.Context(), "jobs.a", nil)
		check(t, err)
	}
	b.press("Resume")
	b.press("Resume")
	b.sees("tbody tr", "jobsfollowingmay lack ")
	b.sees(".problem", "stream jobs may lack up to")
}

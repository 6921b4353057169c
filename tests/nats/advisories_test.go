//go:build integration

package nats

import (
	"bufio"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const advisories = "$JS.EVENT.ADVISORY."

// Goal: advisories have nats-server's subjects and JSON, and reach subscribers on every node, a capturing stream and the nats command.
// Method: the same scenarios on nats-server.
func TestAdvisories(t *testing.T) {
	compareConsumers(t, map[string]func(clients){"life": lifeAdvisories, "failed": capturedAdvisories, "events": eventsCommand})
}

// listen subscribes, and returns when all servers know it.
func (c clients) listen(at int, filter, group string) *nats.Subscription {
	c.Helper()
	sub := c.at[at].subscribe(filter, group)
	probe, err := c.at[at].conn.Subscribe("probe."+nats.NewInbox(), func(m *nats.Msg) { _ = m.Respond(nil) })
	c.ok(err)
	for _, r := range c.at {
		r.until("the subscription is known", func() bool {
			_, err := r.conn.Request(probe.Subject, nil, time.Second)
			return err == nil
		})
	}
	return sub
}

// advised reads an advisory, and checks its JSON, with sorted keys and without its id and time. An empty text is not checked.
func (r *reader) advised(sub *nats.Subscription, subject, kind, want string) (fields map[string]any) {
	r.Helper()
	m, err := sub.NextMsg(limit)
	r.ok(err)
	r.ok(json.Unmarshal(m.Data, &fields))
	_, err = time.Parse(time.RFC3339, fields["timestamp"].(string))
	r.ok(err)
	valid := m.Subject == advisories+subject && fields["type"] == "io.nats.jetstream.advisory.v1."+kind && fields["id"].(string) != ""
	for _, key := range []string{"type", "id", "timestamp", "account"} {
		delete(fields, key)
	}
	if got, _ := json.Marshal(fields); !valid || want != "" && string(got) != want {
		r.Fatalf("got %s %s, want %s %s %s", m.Subject, m.Data, subject, kind, want)
	}
	return fields
}

func lifeAdvisories(c clients) {
	var subs []*nats.Subscription
	for i := range c.at {
		subs = append(subs, c.listen(i, advisories+"*.CREATED.other.>", ""))
	}
	created, updated := c.listen(1, advisories+"STREAM.CREATED.other", ""), c.listen(2, advisories+"STREAM.UPDATED.other", "")
	deleted, ended := c.listen(1, advisories+"STREAM.DELETED.other", ""), c.listen(2, advisories+"CONSUMER.DELETED.other.*", "")
	s := c.createStream(jetstream.StreamConfig{Name: "other"})
	c.advised(created, "STREAM.CREATED.other", "stream_action", `{"action":"create","stream":"other"}`)
	config := s.CachedInfo().Config
	config.Description = "changed"
	_, err := c.js.UpdateStream(c.Context(), config)
	c.ok(err)
	c.advised(updated, "STREAM.UPDATED.other", "stream_action", `{"action":"modify","stream":"other"}`)
	for _, consumer := range []jetstream.ConsumerConfig{{Durable: "kept"}, {Name: "idle", InactiveThreshold: 500 * time.Millisecond}} {
		name := consumer.Durable + consumer.Name
		_, err = s.CreateConsumer(c.Context(), consumer)
		c.ok(err)
		for _, sub := range subs {
			c.advised(sub, "CONSUMER.CREATED.other."+name, "consumer_action", `{"action":"create","consumer":"`+name+`","stream":"other"}`)
		}
		if name == "kept" {
			c.ok(s.DeleteConsumer(c.Context(), name))
		}
		c.advised(ended, "CONSUMER.DELETED.other."+name, "consumer_action", `{"action":"delete","consumer":"`+name+`","stream":"other"}`)
	}
	c.ok(c.js.DeleteStream(c.Context(), "other"))
	c.advised(deleted, "STREAM.DELETED.other", "stream_action", `{"action":"delete","stream":"other"}`)
}

func capturedAdvisories(c clients) {
	const exhausted, terminated = "CONSUMER.MAX_DELIVERIES.failed.c", "CONSUMER.MSG_TERMINATED.failed.c"
	dead := c.createStream(jetstream.StreamConfig{Name: "dead", Subjects: []string{advisories + exhausted, advisories + terminated}})
	_, err := dead.CreatePushConsumer(c.Context(), jetstream.ConsumerConfig{Durable: "d", DeliverSubject: "letters"})
	c.ok(err)
	stored := c.listen(0, "letters", "")
	c.make(jetstream.ConsumerConfig{MaxDeliver: 2, AckWait: time.Second})
	live := c.listen(2, advisories+terminated, "")
	c.publish("1")
	c.ok(c.expect(c.pull("1"), "1").Respond([]byte("+TERM bad input")))
	for _, sub := range []*nats.Subscription{live, stored} {
		c.advised(sub, terminated, "terminated",
			`{"consumer":"c","consumer_seq":1,"deliveries":1,"reason":"bad input","stream":"failed","stream_seq":1}`)
	}
	live = c.listen(1, advisories+exhausted, "workers")
	c.publish("2")
	c.ok(c.expect(c.pull("1"), "2").Nak())
	c.expect(c.pull("1"), "2")
	c.pull("1") // nats-server notices the limit when it would deliver again
	for _, sub := range []*nats.Subscription{live, stored} {
		c.advised(sub, exhausted, "max_deliver", `{"consumer":"c","deliveries":2,"stream":"failed","stream_seq":2}`)
	}
}

func eventsCommand(c clients) {
	cmd := c.at[1].command("events", "--js-advisory", "--no-srv-advisory", "--short")
	out, err := cmd.StdoutPipe()
	c.ok(err)
	c.ok(cmd.Start())
	shown := make(chan struct{})
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if line := lines.Text(); strings.Contains(strings.ToLower(line), "[consumer delete] events > c") {
				close(shown)
				return
			}
		}
	}()
	c.until("the command shows an advisory", func() bool {
		c.make(jetstream.ConsumerConfig{})
		c.ok(c.js.DeleteConsumer(c.Context(), "events", "c"))
		select {
		case <-shown:
			return true
		default:
			return false
		}
	})
}

// Goal: without authentication too, no client can forge an advisory, and a stream stores each one once while its leader moves. Method: a
// client publishes one, and asks a consumer to deliver there; then messages are terminated during step-downs.
func TestAdvisoriesAreTheNodes(t *testing.T) {
	m := newNodes(t, 3)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	const subject, messages = advisories + "CONSUMER.MSG_TERMINATED.s.c", 60
	c := newClients(t, m.addresses, "s")
	c.conn.SetErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	dead := c.createStream(jetstream.StreamConfig{Name: "dead", Subjects: []string{subject}})
	group := []*nats.Subscription{c.listen(1, subject, "g"), c.listen(2, subject, "g")}
	c.ok(c.conn.Publish(subject, []byte("forged")))
	c.until("the client is told", func() bool { return c.conn.LastError() != nil })
	_, err := c.js.CreatePushConsumer(c.Context(), "s", jetstream.ConsumerConfig{Durable: "p", DeliverSubject: subject})
	c.rejected(err, 10112)
	c.make(jetstream.ConsumerConfig{})
	for i := range messages {
		if i%20 == 5 {
			c.ok(c.conn.Publish("$JS.API.STREAM.LEADER.STEPDOWN.dead", nil))
		}
		c.publish("m")
		c.ok(c.expect(c.pull("1"), "m").Term())
	}
	c.until("each advisory is stored once, and has reached one of the group", func() bool {
		info, err := dead.Info(c.Context())
		a, _, _ := group[0].Pending()
		b, _, _ := group[1].Pending()
		if err == nil && info.State.Msgs > messages || a+b > messages {
			t.Fatalf("%d and %d advisories were received, and the stream has %+v", a, b, info)
		}
		return err == nil && info.State.Msgs == messages && a+b == messages
	})
}

// Goal: a message whose last delivery times out while the node is down is reported after the start. Method: the node stops with that
// delivery out, for longer than the ack wait.
func TestAdvisoryAfterRestart(t *testing.T) {
	const subject, ackWait = "CONSUMER.MAX_DELIVERIES.s.c", 2 * time.Second
	m := newNodes(t, 1)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	c := newClients(t, m.addresses, "s")
	c.createStream(jetstream.StreamConfig{Name: "dead", Subjects: []string{advisories + subject}})
	c.make(jetstream.ConsumerConfig{MaxDeliver: 1, AckWait: ackWait})
	c.publish("1")
	c.expect(c.pull("1"), "1")
	over := time.Now().Add(ackWait)
	m.servers[0].Stop()
	c.until("the ack wait is over", func() bool { return time.Now().After(over) })
	c.ok(m.start(0))
	c = newClients(t, m.addresses, "s")
	c.until("the advisory is stored", func() bool {
		dead, err := c.js.Stream(c.Context(), "dead")
		return err == nil && dead.CachedInfo().State.Msgs > 0
	})
}

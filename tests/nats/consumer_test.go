//go:build integration

package nats

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// reader is a client of one stream, whose subjects are its name and one more token.
type reader struct {
	*testing.T
	conn   *nats.Conn
	js     jetstream.JetStream
	stream string
}

func newReader(t *testing.T, address, stream string) *reader {
	t.Helper()
	conn, err := nats.Connect(address, nats.MaxReconnects(-1), nats.ReconnectWait(10*time.Millisecond), nats.ReconnectJitter(0, 0))
	r := &reader{T: t, conn: conn, stream: stream}
	r.ok(err)
	t.Cleanup(conn.Close)
	r.js, err = jetstream.New(conn, jetstream.WithDefaultTimeout(limit))
	r.ok(err)
	r.until("the stream is made", func() bool {
		_, err := r.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: stream, Subjects: []string{stream + ".*"}})
		return err == nil
	})
	return r
}

func (r *reader) ok(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *reader) until(what string, fact func() bool) {
	r.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(limit); !fact(); <-tick.C {
		if time.Now().After(end) {
			r.Fatalf("waited in vain until %s", what)
		}
	}
}

func (r *reader) publish(payloads ...string) {
	r.Helper()
	for _, p := range payloads {
		_, err := r.js.Publish(r.Context(), r.stream+".a", []byte(p))
		r.ok(err)
	}
}

// make makes the consumer "c", which acknowledges each message unless the settings say otherwise.
func (r *reader) make(c jetstream.ConsumerConfig) {
	r.Helper()
	var err error
	c.Durable = "c"
	if c.DeliverSubject == "" {
		_, err = r.js.CreateOrUpdateConsumer(r.Context(), r.stream, c)
	} else {
		_, err = r.js.CreateOrUpdatePushConsumer(r.Context(), r.stream, c)
	}
	r.ok(err)
}

func (r *reader) info() *nats.ConsumerInfo {
	r.Helper()
	old, err := r.conn.JetStream(nats.MaxWait(limit))
	r.ok(err)
	info, err := old.ConsumerInfo(r.stream, "c")
	r.ok(err)
	return info
}

func (r *reader) subscribe(subject, group string) *nats.Subscription {
	r.Helper()
	sub, err := r.conn.QueueSubscribeSync(subject, group)
	r.ok(err)
	r.ok(r.conn.Flush())
	return sub
}

// pull asks "c" for messages as the protocol has it.
func (r *reader) pull(body string) *nats.Subscription {
	r.Helper()
	sub := r.subscribe(nats.NewInbox(), "")
	r.ok(r.conn.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+r.stream+".c", sub.Subject, []byte(body)))
	return sub
}

// expect reads messages, each a payload or a status with what a pull had left, and returns the last.
func (r *reader) expect(sub *nats.Subscription, want ...string) (m *nats.Msg) {
	r.Helper()
	for _, w := range want {
		var got string
		var err error
		if m, err = sub.NextMsg(limit); errors.Is(err, nats.ErrNoResponders) {
			got = "503"
		} else if r.ok(err); m.Header.Get("Status") == "" {
			got = string(m.Data)
		} else {
			h := m.Header.Get
			got = strings.TrimSpace(fmt.Sprintln(h("Status"), h("Description"), h("Nats-Pending-Messages"), h("Nats-Pending-Bytes")))
		}
		if got != w {
			r.Fatalf("got %.100q, want %.100q", got, w)
		}
	}
	return m
}

// delivered checks the stream sequence, the consumer sequence and the number of a delivery.
func (r *reader) delivered(m *nats.Msg, want ...uint64) {
	r.Helper()
	d, err := m.Metadata()
	if r.ok(err); d.Sequence.Stream != want[0] || d.Sequence.Consumer != want[1] || d.NumDelivered != want[2] {
		r.Fatalf("%s was delivered, want the numbers %v", m.Reply, want)
	}
}

// Goal: consumers do what JetStream's do where nats.go's own tests do not look. Method: each case has a stream of its own on one
// node, and reads the messages and statuses of the protocol.
func TestConsumers(t *testing.T) {
	t.Parallel()
	m := newNodes(t, 1)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	for name, check := range map[string]func(*reader){
		"turns": pullsTakeTurns, "dropped": droppedInbox, "bytes": pullBytes, "statuses": pullStatuses, "acks": acknowledgements,
		"dead": deadLetters, "old": oldSubscriptions, "flow": flowControl, "paced": pacedDelivery, "bystander": bystanders,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(newReader(t, m.addresses[0], name))
		})
	}
}

func pullsTakeTurns(r *reader) {
	r.make(jetstream.ConsumerConfig{})
	_, err := r.js.PauseConsumer(r.Context(), r.stream, "c", time.Now().Add(time.Hour))
	r.ok(err)
	a, b, c := r.pull("3"), r.pull(""), r.pull(`{"batch":9}`)
	r.until("three wait", func() bool { return r.info().NumWaiting == 3 })
	r.publish("1", "2", "3", "4")
	_, err = r.js.ResumeConsumer(r.Context(), r.stream, "c")
	r.ok(err)
	r.publish("5", "6", "7", "8")
	r.expect(a, "1", "4", "6")
	r.expect(b, "2")
	r.expect(c, "3", "5", "7", "8")
}

// Without acknowledgements, a message sent to an inbox with no subscriber would be lost.
func droppedInbox(r *reader) {
	r.make(jetstream.ConsumerConfig{AckPolicy: jetstream.AckNonePolicy})
	gone := r.pull("5")
	r.until("it waits", func() bool { return r.info().NumWaiting == 1 })
	r.ok(gone.Unsubscribe())
	r.publish("1")
	r.delivered(r.expect(r.pull("1"), "1"), 1, 1, 1)
	r.ok(r.pull("5").Unsubscribe())
	r.until("nobody waits", func() bool { return r.info().NumWaiting == 0 })
}

func pullBytes(r *reader) {
	r.make(jetstream.ConsumerConfig{})
	r.publish("1", "2", "3", "4", "5", "6", "7")
	first := r.expect(r.pull("1"), "1")
	size := len(first.Subject) + len(first.Reply) + len(first.Data)
	ask := func(batch, bytes int) *nats.Subscription {
		return r.pull(fmt.Sprintf(`{"batch":%d,"max_bytes":%d}`, batch, bytes))
	}
	r.expect(ask(9, size-1), "409 Message Size Exceeds MaxBytes 9 "+strconv.Itoa(size-1))
	r.expect(ask(9, 2*size), "2", "3")
	r.expect(ask(9, 2*size-1), "4", "409 Message Size Exceeds MaxBytes 8 "+strconv.Itoa(size-1))
	r.expect(ask(1, size+5), "5", "409 Batch Completed 0 5")
	r.make(jetstream.ConsumerConfig{HeadersOnly: true})
	m := r.expect(ask(1, 1000), "")
	if r.delivered(m, 6, 6, 1); m.Header.Get("Nats-Msg-Size") != "1" {
		r.Errorf("headers only are %v", m.Header)
	}
}

func pullStatuses(r *reader) {
	r.expect(r.pull(""), "503")
	r.make(jetstream.ConsumerConfig{MaxWaiting: 1, MaxRequestBatch: 5, MaxRequestExpires: time.Hour, MaxRequestMaxBytes: 500})
	for body, want := range map[string]string{
		`{"no_wait":true}`:                   "404 No Messages",
		`{"batch":2,"expires":1000000}`:      "408 Request Timeout 2 0",
		`6`:                                  "409 Exceeded MaxRequestBatch of 5",
		`{"expires":3600000000001}`:          "409 Exceeded MaxRequestExpires of 1h0m0s",
		`{"max_bytes":501}`:                  "409 Exceeded MaxRequestMaxBytes of 500",
		`{"expires":10,"idle_heartbeat":6}`:  "400 Bad Request - heartbeat value too large",
		`{"group":"a","min_ack_pending":10}`: "400 Bad Request - Not a Overflow Priority consumer",
	} {
		r.expect(r.pull(body), want)
	}
	patient := r.pull(`{"batch":2,"no_wait":true,"expires":3000000000000}`)
	r.expect(r.pull(""), "409 Exceeded MaxWaiting")
	r.publish("1")
	r.expect(patient, "1", "404 No Messages")
	beating := r.pull(`{"expires":3000000000000,"idle_heartbeat":20000000}`)
	if h := r.expect(beating, "100 Idle Heartbeat").Header; h.Get("Nats-Last-Consumer") != "1" || h.Get("Nats-Last-Stream") != "1" {
		r.Errorf("the heartbeat says %v", h)
	}
	r.ok(beating.Unsubscribe())
	r.until("nobody waits", func() bool { return r.info().NumWaiting == 0 })
	last := r.pull("2")
	r.publish("2")
	r.expect(last, "2") // a pull that has not reached the consumer yet counts as waiting too, but would get 503
	r.ok(r.js.DeleteConsumer(r.Context(), r.stream, "c"))
	r.expect(last, "409 Consumer Deleted")
	r.expect(r.pull(""), "503")
}

func acknowledgements(r *reader) {
	r.make(jetstream.ConsumerConfig{AckWait: time.Hour})
	r.publish("1", "2", "3")
	r.ok(r.expect(r.pull(""), "1").Nak())
	again := r.expect(r.pull(`{"no_wait":true}`), "1")
	r.delivered(again, 1, 2, 2)
	next := r.subscribe(nats.NewInbox(), "")
	r.ok(r.conn.PublishRequest(again.Reply, next.Subject, []byte("+NXT 2")))
	r.ok(r.expect(next, "2").NakWithDelay(time.Hour))
	r.ok(r.expect(next, "3").Ack())
	if info := r.info(); info.AckFloor.Stream != 1 || info.NumAckPending != 1 {
		r.Errorf("a request behind the acknowledgements sees %+v", info)
	}
	r.expect(r.pull(`{"no_wait":true}`), "404 No Messages")
	r.ok(r.js.DeleteConsumer(r.Context(), r.stream, "c"))
	if _, err := r.conn.Request(again.Reply, nil, limit); !errors.Is(err, nats.ErrNoResponders) {
		r.Errorf("an acknowledgement of a deleted consumer: %v", err)
	}
}

func deadLetters(r *reader) {
	morgue := newReader(r.T, r.conn.ConnectedAddr(), "morgue")
	morgue.make(jetstream.ConsumerConfig{})
	r.make(jetstream.ConsumerConfig{MaxDeliver: 2, Metadata: map[string]string{"millstream.dead_letters": "morgue"}})
	r.publish("1", "2")
	r.ok(r.expect(r.pull(""), "1").Respond([]byte("+TERM no such order")))
	for range 2 {
		r.ok(r.expect(r.pull(""), "2").Nak())
	}
	letters := morgue.pull("2")
	for i, reason := range []string{"no such order", "too many deliveries"} {
		if h := r.expect(letters, strconv.Itoa(i+1)).Header; h.Get("Millstream-Dead-Reason") != reason {
			r.Errorf("dead letter %d has %v", i+1, h)
		}
	}
}

func oldSubscriptions(r *reader) {
	old, err := r.conn.JetStream(nats.MaxWait(limit))
	r.ok(err)
	r.publish("1", "2")
	for _, option := range []nats.SubOpt{nats.OrderedConsumer(), nats.Durable("d"), nats.AckAll()} {
		sub, err := old.SubscribeSync("old.a", option)
		r.ok(err)
		r.expect(sub, "1", "2")
		r.ok(sub.Unsubscribe())
	}
	got := make(chan *nats.Msg, 10)
	for range 2 {
		_, err := old.ChanQueueSubscribe("old.a", "c", got, nats.DeliverNew())
		r.ok(err)
	}
	r.publish("3", "4")
	for i := range uint64(2) {
		r.delivered(<-got, 3+i, 1+i, 1)
	}
	if !r.info().PushBound {
		r.Error("the consumer of a queue group is not bound")
	}
	r.expect(r.pull(""), "409 Consumer is push based")
}

func flowControl(r *reader) {
	const count = 12
	r.make(jetstream.ConsumerConfig{DeliverSubject: "to.flow", FlowControl: true, IdleHeartbeat: 100 * time.Millisecond})
	for range count {
		r.publish(strings.Repeat("x", 400_000))
	}
	sub, asked, stalled := r.subscribe("to.flow", ""), "", false
	for got := 0; got < count; {
		m, err := sub.NextMsg(limit)
		r.ok(err)
		switch reply := m.Header.Get("Nats-Consumer-Stalled"); {
		case len(m.Data) > 0:
			got++
		case m.Reply != "":
			asked = m.Reply
		case reply != "" && reply != asked:
			r.Fatalf("the heartbeat waits for %q, the request for %q", reply, asked)
		case reply != "":
			stalled = true
			r.ok(r.conn.Publish(reply, nil))
		}
	}
	if !stalled {
		r.Error("all came though no request was answered")
	}
}

// Only the least times are checked: a busy machine makes everything later.
func pacedDelivery(r *reader) {
	const gap = 100 * time.Millisecond
	big := strings.Repeat("x", 1000)
	r.publish(big)
	<-time.After(gap + 2*time.Millisecond)
	r.publish(big)
	sub := r.subscribe("to.paced", "")
	for _, c := range []jetstream.ConsumerConfig{{ReplayPolicy: jetstream.ReplayOriginalPolicy}, {RateLimit: 80_000}} {
		c.DeliverSubject = sub.Subject
		start := time.Now()
		r.make(c)
		if r.expect(sub, big, big); time.Since(start) < gap {
			r.Errorf("both came within %v of %+v", time.Since(start), c)
		}
		r.ok(r.js.DeleteConsumer(r.Context(), r.stream, "c"))
	}
}

// A subscriber with a wildcard, or outside of the deliver group, must not use a consumer's messages up.
func bystanders(r *reader) {
	r.subscribe("watched.>", "workers")
	r.subscribe("watched.here", "")
	r.make(jetstream.ConsumerConfig{DeliverSubject: "watched.here", DeliverGroup: "team"})
	r.publish("1")
	if info := r.info(); info.PushBound || info.NumPending != 1 {
		r.Errorf("with bystanders only: %+v", info)
	}
	r.delivered(r.expect(r.subscribe("watched.here", "team"), "1"), 1, 1, 1)
}

// Goal: a node that restarts delivers to a client that only resubscribes to its subject, and has kept its last acknowledgement.
// Method: the node of a push consumer is stopped right after one, while a pull waits too, and started; the client only connects
// again.
func TestPushAfterRestart(t *testing.T) {
	t.Parallel()
	m := newNodes(t, 1)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	r, puller := newReader(t, m.addresses[0], "pushed"), newReader(t, m.addresses[0], "pulled")
	r.make(jetstream.ConsumerConfig{DeliverSubject: "to.me"})
	puller.make(jetstream.ConsumerConfig{})
	sub, waiting := r.subscribe("to.me", ""), puller.pull("4")
	r.publish("1")
	r.until("the pull waits", func() bool { return puller.info().NumWaiting == 1 })
	r.ok(r.expect(sub, "1").Ack())
	r.ok(r.conn.Flush())
	m.servers[0].Stop()
	r.expect(waiting, "409 Server Shutdown 4 0")
	r.ok(m.start(0))
	r.publish("2")
	r.delivered(r.expect(sub, "2"), 2, 2, 1)
}

// Goal: a consumer is served by whichever node its client connects to, through the death of its leader. Method: a push consumer
// is made at the leader and has a subscriber of its group at each other node, where a pull waits too; then the leader is killed.
func TestConsumersInACluster(t *testing.T) {
	t.Parallel()
	m := newNodes(t, 3)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	r := newReader(t, m.addresses[0], "s")
	s, err := r.js.Stream(t.Context(), "s")
	r.ok(err)
	leader := -1
	var others []*reader
	for i, address := range m.addresses {
		if at := newReader(t, address, "s"); at.conn.ConnectedServerName() == s.CachedInfo().Cluster.Leader {
			leader, r = i, at
		} else {
			others = append(others, at)
		}
	}
	r.make(jetstream.ConsumerConfig{})
	_, err = r.js.CreatePushConsumer(t.Context(), "s", jetstream.ConsumerConfig{Durable: "p", DeliverSubject: "to.us", DeliverGroup: "g"})
	r.ok(err)
	pushed := make(chan *nats.Msg, 10)
	for _, at := range others {
		_, err := at.conn.ChanQueueSubscribe("to.us", "g", pushed)
		r.ok(err)
	}
	r = others[0]
	pulled, err := r.js.Consumer(t.Context(), "s", "c")
	r.ok(err)
	messages, err := pulled.Messages()
	r.ok(err)
	defer messages.Stop()
	for i, payload := range []string{"1", "2"} {
		r.until("it is published", func() bool {
			_, err := r.js.Publish(t.Context(), "s.a", []byte(payload), jetstream.WithMsgID(payload))
			return err == nil
		})
		one, err := messages.Next(jetstream.NextMaxWait(limit))
		r.ok(err)
		r.ok(one.DoubleAck(t.Context()))
		other := <-pushed
		r.ok(other.AckSync(nats.AckWait(limit)))
		if string(one.Data()) != payload || string(other.Data) != payload {
			t.Fatalf("pulled %q and pushed %q, want %q", one.Data(), other.Data, payload)
		}
		if i == 0 {
			m.servers[leader].Kill()
		}
	}
}

//go:build integration

package nats

// Streams of every kind, and what a client sees of them. Mirrors and restores are judged by comparing that on both sides.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// connected returns a client that reconnects, and has no stream of its own.
func connected(t *testing.T, address string, options ...nats.Option) *reader {
	t.Helper()
	r := &reader{T: t}
	var err error
	r.conn, err = nats.Connect(address, append(options, nats.MaxReconnects(-1), nats.ReconnectWait(10*time.Millisecond))...)
	r.ok(err)
	t.Cleanup(r.conn.Close)
	r.js, err = jetstream.New(r.conn, jetstream.WithDefaultTimeout(limit))
	r.ok(err)
	return r
}

// newCluster returns new nodes, and a client of the last one.
func newCluster(t *testing.T, n int) (*nodes, *reader) {
	m := newNodes(t, n)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	return m, connected(t, m.addresses[n-1], nats.IgnoreDiscoveredServers())
}

func (r *reader) newStream(c jetstream.StreamConfig) (s jetstream.Stream) {
	r.Helper()
	c.Subjects = []string{c.Name + ".>"}
	r.eventually(func(ctx context.Context) (err error) {
		s, err = r.js.CreateStream(ctx, c)
		return err
	})
	return s
}

// eventually repeats a request while its server starts or elects.
func (r *reader) eventually(request func(context.Context) error) {
	r.Helper()
	var last error
	defer func() {
		if last != nil {
			r.Log(last)
		}
	}()
	r.until("a request succeeds", func() bool {
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()
		last = request(ctx)
		return last == nil
	})
}

func (r *reader) send(subject, payload string, headers ...string) uint64 {
	r.Helper()
	m := &nats.Msg{Subject: subject, Data: []byte(payload), Header: nats.Header{}}
	for pair := range slices.Chunk(headers, 2) {
		m.Header.Add(pair[0], pair[1])
	}
	ack, err := r.js.PublishMsg(r.Context(), m)
	r.ok(err)
	return ack.Sequence
}

// sendMany publishes the numbers from 1 to n.
func (r *reader) sendMany(subject string, n int) {
	r.Helper()
	for i := 1; i <= n; i++ {
		_, err := r.js.PublishAsync(subject, []byte(strconv.Itoa(i)), jetstream.WithStallWait(limit))
		r.ok(err)
	}
	<-r.js.PublishAsyncComplete()
}

func (r *reader) durable(stream string, c jetstream.ConsumerConfig) jetstream.Consumer {
	r.Helper()
	consumer, err := r.js.CreateOrUpdateConsumer(r.Context(), stream, c)
	r.ok(err)
	return consumer
}

// take fetches n messages, acknowledges all but some sequences, and returns the sequences.
func (r *reader) take(stream, name string, n int, unacknowledged ...uint64) (sequences []uint64) {
	r.Helper()
	c, err := r.js.Consumer(r.Context(), stream, name)
	r.ok(err)
	for range n {
		m, err := c.Next(jetstream.FetchMaxWait(limit))
		r.ok(err)
		meta, err := m.Metadata()
		r.ok(err)
		if sequences = append(sequences, meta.Sequence.Stream); !slices.Contains(unacknowledged, meta.Sequence.Stream) {
			r.ok(m.DoubleAck(r.Context()))
		}
	}
	return sequences
}

func (r *reader) equal(what string, got, want any) {
	r.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(b)
	return b
}

// everyKind names the streams of fill.
var everyKind = []string{"KV_settings", "OBJ_files", "counted", "empty", "interest", "orders", "sealed", "timed", "work"}

// fill creates the streams of everyKind, with gaps and consumers.
func (r *reader) fill() {
	ctx := r.Context()
	orders := r.newStream(jetstream.StreamConfig{
		Name: "orders", FirstSeq: 1000, Description: "d", Metadata: map[string]string{"a": "b"}, MaxAge: 24 * time.Hour,
		RePublish: &jetstream.RePublish{Source: "orders.>", Destination: "seen.>"},
	})
	r.sendMany("orders.eu", 600)
	r.send("orders.us.%41", "", "B", "2", "A", "1", "A", "3", "Nats-Msg-Id", "once")
	r.send("orders.big", string(noise(900<<10)))
	r.send("orders.last", "deleted")
	r.ok(orders.Purge(ctx, jetstream.WithPurgeSequence(1010)))
	for _, sequence := range []uint64{1011, 1300, 1301, 1602} {
		r.ok(orders.DeleteMsg(ctx, sequence))
	}
	r.durable("orders", jetstream.ConsumerConfig{Durable: "shipping", FilterSubject: "orders.eu", AckWait: time.Hour, MaxDeliver: 7})
	r.take("orders", "shipping", 5, 1014)
	r.durable("orders", jetstream.ConsumerConfig{Durable: "late", DeliverPolicy: jetstream.DeliverNewPolicy})
	_, err := r.js.CreatePushConsumer(ctx, "orders", jetstream.ConsumerConfig{
		Durable: "pushed", DeliverSubject: "pushes", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 1600,
	})
	r.ok(err)

	r.newStream(jetstream.StreamConfig{Name: "empty", FirstSeq: 77})
	r.newStream(jetstream.StreamConfig{Name: "work", Retention: jetstream.WorkQueuePolicy, MaxMsgs: 10})
	r.durable("work", jetstream.ConsumerConfig{Durable: "worker", AckWait: time.Hour})
	r.sendMany("work.a", 10)
	r.take("work", "worker", 4, 2)
	r.newStream(jetstream.StreamConfig{Name: "interest", Retention: jetstream.InterestPolicy})
	r.durable("interest", jetstream.ConsumerConfig{Durable: "fast"})
	r.durable("interest", jetstream.ConsumerConfig{Durable: "slow"})
	r.sendMany("interest.a", 6)
	r.take("interest", "fast", 5)
	r.take("interest", "slow", 2)
	r.newStream(jetstream.StreamConfig{Name: "counted", AllowMsgCounter: true})
	r.send("counted.a", "", "Nats-Incr", "+5")
	r.send("counted.a", "", "Nats-Incr", "+2")
	sealed := r.newStream(jetstream.StreamConfig{Name: "sealed"}).CachedInfo().Config
	r.sendMany("sealed.a", 3)
	sealed.Sealed = true
	_, err = r.js.UpdateStream(ctx, sealed)
	r.ok(err)
	timed := r.newStream(jetstream.StreamConfig{Name: "timed", AllowMsgSchedules: true, AllowMsgTTL: true})
	r.send("timed.once", "fired", "Nats-Schedule", "@at 2020-01-01T00:00:00Z", "Nats-Schedule-Target", "timed.out")
	r.send("timed.far", "later", "Nats-Schedule", "@at 2100-01-01T00:00:00Z", "Nats-Schedule-Target", "timed.out")
	r.send("timed.ttl", "a day", "Nats-TTL", "24h")
	r.until("the schedule has fired", func() bool { return r.state(timed).LastSeq == 4 && r.state(timed).Msgs == 3 })
	r.fillStores()
}

func (r *reader) fillStores() {
	ctx := r.Context()
	kv, err := r.js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "settings", History: 2})
	r.ok(err)
	for i := range 300 {
		_, err = kv.PutString(ctx, "key"+strconv.Itoa(i%(7+i/40)), strconv.Itoa(i))
		r.ok(err)
	}
	r.ok(errors.Join(kv.Delete(ctx, "key1"), kv.Purge(ctx, "key2")))
	store, err := r.js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "files"})
	r.ok(err)
	for i, name := range []string{"a", "b", "a", "c"} {
		_, err = store.PutBytes(ctx, name, noise(1<<20+i))
		r.ok(err)
	}
	r.ok(store.Delete(ctx, "b"))
}

func (r *reader) state(s jetstream.Stream) jetstream.StreamState {
	r.Helper()
	info, err := s.Info(r.Context())
	r.ok(err)
	return info.State
}

// named waits for a stream.
func (r *reader) named(name string) (s jetstream.Stream) {
	r.Helper()
	r.eventually(func(ctx context.Context) (err error) {
		s, err = r.js.Stream(ctx, name)
		return err
	})
	return s
}

// contents returns a line for a stream's settings, for its bounds, for each message, and for each consumer's settings.
func (r *reader) contents(name string) []string {
	r.Helper()
	s := r.named(name)
	c, state := s.CachedInfo().Config, s.CachedInfo().State
	c.Replicas, c.Metadata = 0, map[string]string{"a": c.Metadata["a"]}
	settings, _ := json.Marshal(c)
	lines := []string{string(settings), fmt.Sprint(state.Msgs, " messages from ", state.FirstSeq, " to ", state.LastSeq)}
	for next := uint64(1); ; {
		var got struct {
			Message *struct {
				Subject    string
				Seq        uint64
				Hdrs, Data []byte
				Time       time.Time
			}
		}
		m, err := r.conn.Request("$JS.API.STREAM.MSG.GET."+name, fmt.Appendf(nil, `{"seq":%d,"next_by_subj":">"}`, next), limit)
		r.ok(err)
		if r.ok(json.Unmarshal(m.Data, &got)); got.Message == nil {
			break
		}
		g := got.Message
		next, lines = g.Seq+1, append(lines, fmt.Sprintf("%d %s %q %x %d", g.Seq, g.Subject, g.Hdrs, sha256.Sum256(g.Data), g.Time.UnixMilli()))
	}
	var consumers []string
	list := s.ListConsumers(r.Context())
	for info := range list.Info() {
		info.Config.Metadata = nil
		if settings, _ := json.Marshal(info.Config); info.Config.Durable != "" {
			consumers = append(consumers, string(settings))
		}
	}
	r.ok(list.Err())
	slices.Sort(consumers)
	return append(lines, consumers...)
}

// difference returns the first lines that differ; "" if there are none.
func difference(a, b []string) string {
	for i := range max(len(a), len(b)) {
		if x, y := a[min(i, len(a)):min(i+1, len(a))], b[min(i, len(b)):min(i+1, len(b))]; !slices.Equal(x, y) {
			return fmt.Sprintf("line %d:\n%.900s\n%.900s", i, strings.Join(x, ""), strings.Join(y, ""))
		}
	}
	return ""
}

func (r *reader) sameAs(original *reader, names ...string) {
	r.Helper()
	for _, name := range names {
		if d := difference(original.contents(name), r.contents(name)); d != "" {
			r.Errorf("stream %s differs from its original in %s", name, d)
		}
	}
}

// goesOn uses the copies of what fill has made. Nothing that was acknowledged is delivered, and no header acts again.
func (r *reader) goesOn(original *reader) {
	ctx := r.Context()
	pushes, seen := r.subscribe("pushes", ""), r.subscribe("seen.>", "")
	r.expect(pushes, "")
	r.equal("a duplicate", r.send("orders.us", "again", "Nats-Msg-Id", "once"), 1600)
	r.equal("the next sequence", r.send("orders.eu", "new"), 1603)
	r.expect(seen, "new")
	r.equal("a consumer of new messages", r.take("orders", "late", 1), []uint64{1603})
	r.equal("the first sequence", r.send("empty.a", ""), 77)
	r.equal("the interest stream", [][]uint64{r.take("interest", "fast", 1), r.take("interest", "slow", 2)}, "[[6] [3 4]]")
	r.until("the interest stream drops what is done", func() bool { return r.state(r.named("interest")).Msgs == 2 })
	total, err := r.conn.RequestMsg(&nats.Msg{Subject: "counted.a", Header: nats.Header{"Nats-Incr": {"+1"}}}, limit)
	if r.ok(err); !strings.Contains(string(total.Data), `"val":"8"`) {
		r.Errorf("the counter says %s", total.Data)
	}
	r.equal("after the schedule that had fired", r.send("timed.x", ""), 5)
	var revisions [2][]string
	for i, side := range []*reader{original, r} {
		kv, err := side.js.KeyValue(ctx, "settings")
		r.ok(err)
		for k := range 14 {
			history, _ := kv.History(ctx, "key"+strconv.Itoa(k))
			for _, e := range history {
				revisions[i] = append(revisions[i], fmt.Sprint(e.Key(), e.Revision(), e.Operation(), string(e.Value())))
			}
		}
	}
	r.equal("the revisions", revisions[1], revisions[0])
	store, err := r.js.ObjectStore(ctx, "files")
	r.ok(err)
	a, err := store.GetBytes(ctx, "a")
	if _, gone := store.GetBytes(ctx, "b"); err != nil || !bytes.Equal(a, noise(1<<20+2)) || !errors.Is(gone, jetstream.ErrObjectNotFound) {
		r.Errorf("the objects: %v, %v", err, gone)
	}
}

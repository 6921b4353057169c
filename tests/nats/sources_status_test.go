//go:build integration

package nats

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
)

// startCopying starts a node with the stream "ready", whose subjects are ready.*, and no stream "s".
func startCopying(t *testing.T) (protocols, clients) {
	p := startProtocols(t, `"allow_direct":true`)
	p.ok(p.js.DeleteStream(t.Context(), "s"))
	return p, clients{reader: p.reader, at: [3]*reader{p.reader, p.reader, p.reader}}
}

// says waits until the only origin of a stream has an error with a text, or none for "".
func (r *reader) says(stream, text string) *jetstream.StreamSourceInfo {
	r.Helper()
	var s *jetstream.StreamSourceInfo
	r.awaitStream(stream, "says "+text, func(i *jetstream.StreamInfo) bool {
		s = append(i.Sources, i.Mirror)[0]
		return s.Error == nil && text == "" && s.Active >= 0 || s.Error != nil && text != "" && strings.Contains(s.Error.Description, text)
	})
	return s
}

func (r *reader) putValue(subject, text string) {
	r.Helper()
	_, err := r.js.Publish(r.Context(), subject, []byte(valueOf(text)))
	r.ok(err)
}

// Goal: Kafka clients and SQL read a mirror at the origin's offsets and keys, and only after its promotion can any client write to it.
// Method: a filter that leaves gaps; a plain write, a transaction that aborts, and a gRPC write.
func TestMirrorForOtherProtocols(t *testing.T) {
	p, c := startCopying(t)
	c.createStream(settings{Name: "s", Mirror: &source{Name: "ready", FilterSubject: "ready.b"}})
	c.putValue("ready.a", "one")
	c.putValue("ready.b", "two")
	c.holds("s", "2 ready.b")
	transactional := p.kafka(kgo.TransactionalID("t"))
	c.ok(transactional.BeginTransaction())
	_, overGRPC := p.node.Client().Produce(t.Context(), client.Record{Topic: "s"})
	for _, err := range []error{p.produce(p.kafka()), p.produce(transactional), overGRPC} {
		if err == nil || !strings.Contains(strings.ToLower(err.Error()), "policy") && !strings.Contains(err.Error(), "read-only") {
			t.Errorf("a write to the mirror: %v", err)
		}
	}
	c.ok(transactional.EndTransaction(t.Context(), kgo.TryAbort))
	c.putValue("ready.b", "three")
	c.putValue("ready.a", "four")
	c.putValue("ready.b", "five")
	c.holds("s", "2 ready.b", "3 ready.b", "5 ready.b")
	p.othersRead("1 b two", "2 b three", "4 b five")
	c.ok(c.update(settings{Name: "s"}))
	c.ok(p.produce(p.kafka()))
	c.holds("s", "2 ready.b", "3 ready.b", "5 ready.b", "6 ready.job")
}

// Goal: a source copies the committed records of any partition, and Kafka clients and SQL read the copies. Method: a topic with a dot
// in its name and two partitions, and a transaction that aborts.
func TestSourcesForOtherProtocols(t *testing.T) {
	p, c := startCopying(t)
	_, err := p.node.Client().CreateTopic(t.Context(), client.NewTopic{Name: "a.b", Partitions: 2})
	c.ok(err)
	c.createStream(settings{Name: "whole", Sources: []*source{{Name: "a_b"}}})
	c.says("whole", "a_b~0")
	c.createStream(settings{Name: "s", Sources: []*source{{Name: "a_b~1"}}})
	producer := p.kafka(kgo.TransactionalID("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, text := range []string{"one", "aborted", "two"} {
		c.ok(producer.BeginTransaction())
		r := &kgo.Record{Topic: "a.b", Partition: 1, Key: []byte("k"), Value: []byte(valueOf(text))}
		c.ok(producer.ProduceSync(t.Context(), r).FirstErr())
		c.ok(producer.EndTransaction(t.Context(), text != "aborted"))
	}
	c.holds("s", "1 a.b.k", "2 a.b.k")
	p.othersRead("0 k one", "1 k two")
	c.says("s", "")
}

// Goal: whatever keeps a message from being copied shows in stream info and in health, and its remedy works. Method: one cause after the
// other, for a mirror and for a source.
func TestCopyingSaysWhyItStops(t *testing.T) {
	p, c := startCopying(t)
	targets := []settings{{Name: "m", Mirror: &source{Name: "o"}}, {Name: "t", Sources: []*source{{Name: "o"}}}}
	each := func(change func(*settings), text string, lag uint64) {
		t.Helper()
		for i := range targets {
			change(&targets[i])
			_, err := c.js.CreateOrUpdateStream(t.Context(), targets[i])
			c.ok(err)
			c.until("the lag is right", func() bool { return c.says(targets[i].Name, text).Lag == lag })
		}
		if health := p.health(); strings.Contains(health, "may miss or repeat copies") != (text != "") {
			t.Errorf("with %q, health says %s", text, health)
		}
	}
	unchanged := func(*settings) {}
	each(unchanged, "stream o not found", 0)
	origin := settings{Name: "o", Subjects: []string{"o.>"}}
	c.createStream(origin)
	each(func(s *settings) { s.MaxMsgs, s.Discard = 1, jetstream.DiscardNew }, "", 0)
	c.put("o.a", "o.b", "o.c")
	each(unchanged, "message 2 of stream o is not stored, and holds up the later ones: maximum messages exceeded", 2)
	each(func(s *settings) { s.MaxMsgs, s.MaxMsgSize = 0, 2 }, "raise max_msg_size", 2)
	c.ok(c.open("o").Purge(t.Context(), jetstream.WithPurgeSequence(3)))
	each(func(s *settings) { s.MaxMsgSize = 0 }, "has removed up to 1 messages", 0)
	c.holds("m", "1 o.a", "3 o.c")
	c.holds("t", "1 o.a", "2 o.c")

	c.ok(c.js.DeleteStream(t.Context(), "o"))
	each(unchanged, "stream o not found", 0)
	c.createStream(origin)
	c.put("o.d", "o.e", "o.f", "o.g")
	c.holds("t", "1 o.a", "2 o.c", "3 o.d", "4 o.e", "5 o.f", "6 o.g")
	each(unchanged, "deleted and created again", 0)
	c.holds("m", "1 o.a", "3 o.c")
}

// Goal: what Millstream lacks is rejected or reported, and never copied wrongly. Method: an origin in another domain, a cycle that
// nats-server accepts, a mirror for a topic that exists, and origins that remove what no consumer needs.
func TestCopyingHasLimits(t *testing.T) {
	p, c := startCopying(t)
	c.api("STREAM.CREATE.x", `{"name":"x","mirror":{"name":"ready","external":{"api":"$JS.hub.API"}}}`, "only within its cluster")
	c.api("STREAM.CREATE.x", `{"name":"x","subjects":["x"],"sources":[{"name":"x","filter_subject":"y"}]}`, "detected cycle")
	_, err := p.node.Client().CreateTopic(t.Context(), client.NewTopic{Name: "x", Partitions: 1})
	c.ok(err)
	c.api("STREAM.CREATE.x", `{"name":"x","mirror":{"name":"ready"}}`, "can only be kept or removed")

	origin := c.createStream(settings{Name: "o", Subjects: []string{"o.>"}, Retention: jetstream.InterestPolicy})
	c.createStream(settings{Name: "t", Sources: []*source{{Name: "o"}}})
	c.says("t", "only through a consumer")
	consumer := &jetstream.StreamConsumerSource{Name: "c", DeliverSubject: "d"}
	c.ok(c.update(settings{Name: "t", Sources: []*source{{Name: "o", Consumer: consumer}}}))
	c.says("t", `"c"`)
	_, err = origin.CreatePushConsumer(t.Context(), jetstream.ConsumerConfig{
		Durable: "c", DeliverSubject: "d", AckPolicy: jetstream.AckFlowControlPolicy,
	})
	c.ok(err)
	c.put("o.a")
	c.holds("t", "1 o.a")
	c.awaitStream("o", "is empty", func(i *jetstream.StreamInfo) bool { return i.State.Msgs == 0 })
	c.says("t", "")
}

// Goal: an origin keeps its retention while a source without a consumer reads it. Method: the change with that source, and without.
func TestSourceKeepsRetention(t *testing.T) {
	c := newClients(t, startNodes(t, 1), "o")
	c.createStream(settings{Name: "copy", Sources: []*jetstream.StreamSource{{Name: "o"}}})
	interest := settings{Name: "o", Subjects: []string{"o.>"}, Retention: jetstream.InterestPolicy}
	if _, err := c.js.UpdateStream(t.Context(), interest); err == nil || !strings.Contains(err.Error(), "without a consumer") {
		t.Errorf("with the source: %v", err)
	}
	c.ok(c.js.DeleteStream(t.Context(), "copy"))
	_, err := c.js.UpdateStream(t.Context(), interest)
	c.ok(err)
}

// Goal: the remedy for a rejected change of retention repeats and reports nothing. Method: its steps, for a source with a filter.
func TestSourceGetsConsumerAsHinted(t *testing.T) {
	c := newClients(t, startNodes(t, 1), "o")
	c.put("o.a", "o.a", "o.b")
	c.createStream(settings{Name: "copy", Sources: []*source{{Name: "o", FilterSubject: "o.a"}}})
	c.holds("copy", "1 o.a", "2 o.a")
	interest := settings{Name: "o", Subjects: []string{"o.>"}, Retention: jetstream.InterestPolicy}
	if err := c.update(interest); err == nil || !strings.Contains(err.Error(), "by_start_sequence, at 1 more than the source's seq") {
		t.Errorf("the change gives %v", err)
	}
	out, err := c.command("request", "$JS.API.STREAM.INFO.copy", "").Output()
	c.ok(err)
	var info jetstream.StreamInfo
	c.ok(json.NewDecoder(strings.NewReader(string(out[max(strings.Index(string(out), "{"), 0):]))).Decode(&info))
	_, err = c.open("o").CreatePushConsumer(t.Context(), jetstream.ConsumerConfig{
		Durable: "c", DeliverSubject: "d", AckPolicy: jetstream.AckFlowControlPolicy, FilterSubject: "o.a",
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: info.Sources[0].Seq + 1,
	})
	c.ok(err)
	consumer := &jetstream.StreamConsumerSource{Name: "c", DeliverSubject: "d"}
	c.ok(c.update(settings{Name: "copy", Sources: []*source{{Name: "o", Consumer: consumer}}}))
	c.says("copy", "")
	c.ok(c.update(interest))
	c.put("o.a")
	c.awaitStream("copy", "has the new message", func(i *jetstream.StreamInfo) bool { return i.Sources[0].Seq == 4 })
	c.holds("copy", "1 o.a", "2 o.a", "3 o.a")
	c.says("copy", "")
}

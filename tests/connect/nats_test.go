//go:build integration

package connect

import (
	"crypto/tls"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/connectors/nats"
	"github.com/millstream-io/millstream/tests/harness"
	plugin "github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// natsWorld is a nats-server in the test's process.
type natsWorld struct {
	jetstream.JetStream
	t   *testing.T
	url string
}

func succeed(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func startNATS(t *testing.T, options natsd.Options) *natsd.Server {
	options.Host, options.Port, options.NoSigs, options.NoLog = "127.0.0.1", natsd.RANDOM_PORT, true, true
	s, err := natsd.NewServer(&options)
	succeed(t, err)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(timeLimit) {
		t.Fatal("nats-server is not ready")
	}
	return s
}

func newNATS(t *testing.T) natsWorld {
	n := natsWorld{t: t, url: startNATS(t, natsd.Options{JetStream: true, StoreDir: t.TempDir()}).ClientURL()}
	conn, err := natsgo.Connect(n.url, natsgo.Timeout(timeLimit))
	succeed(t, err)
	t.Cleanup(conn.Close)
	n.JetStream, err = jetstream.New(conn, jetstream.WithDefaultTimeout(timeLimit))
	succeed(t, err)
	return n
}

// stream makes one for the subjects below its name.
func (n natsWorld) stream(c jetstream.StreamConfig) jetstream.Stream {
	c.Subjects, c.Duplicates = []string{c.Name + ".>"}, time.Hour
	s, err := n.CreateStream(n.t.Context(), c)
	succeed(n.t, err)
	return s
}

func (n natsWorld) task(p plugin.Plugin, c plugin.Config) plugin.Task {
	c["url"] = n.url
	return connecttest.Task(n.t, p, c)
}

// Goal: a stream has each record once though it is written twice, and one that is too large costs only itself; the source resumes
// after its source offset, counts the messages lost to limits, and reads a stream that is recreated from its beginning.
// Method: the source reads what the sink wrote, in several task attempts.
func TestNATSStream(t *testing.T) {
	n := newNATS(t)
	config := jetstream.StreamConfig{Name: "s", MaxMsgSize: 1000}
	stream := n.stream(config)
	out := connecttest.Write(t, nats.Sink(), n.task(nats.Sink(), plugin.Config{"subject": "${topic}.${key}"}))
	batch := connecttest.Batch("s", 0, "a=1", "a="+strings.Repeat("x", 2000), "b=2", "a="+strings.Repeat("x", 2<<20), "c=3", "a=4", "b=5")
	out.Put(batch, 1, 3)
	out.Put(batch, 1, 3)

	task := n.task(nats.Source(), plugin.Config{"stream": "s", "subjects": "s.b,s.a", "topic": "t"})
	preview := task
	preview.Preview = true
	connecttest.Pairs(t, connecttest.Read(t, nats.Source(), preview, nil).Next(9), "s.a=1", "s.b=2", "s.a=4", "s.b=5")
	if info, err := stream.Info(t.Context()); err != nil || info.State.Consumers != 0 || info.State.Msgs != 5 {
		t.Fatal(info, err)
	}
	first := connecttest.Read(t, nats.Source(), task, nil)
	first.Next(1)
	connecttest.Pairs(t, connecttest.Read(t, nats.Source(), task, first.Positions).Next(2), "s.b=2", "s.a=4")

	succeed(t, stream.Purge(t.Context(), jetstream.WithPurgeSequence(5)))
	second := connecttest.Read(t, nats.Source(), task, first.Positions)
	connecttest.Pairs(t, second.Next(1), "s.b=5")
	if figures := second.Source.(plugin.Measurer).Figures(); figures["missed_records"] != 3 || figures["lag_records"] != 0 {
		t.Error(figures)
	}
	if got := second.Source.(plugin.Warner).Warnings(); len(got) != 1 || !strings.Contains(got[0], "3 messages left stream s") {
		t.Error(got)
	}
	succeed(t, n.DeleteStream(t.Context(), "s"))
	if out.Write(t.Context(), batch[:1]) == nil {
		t.Error("a record is written without a stream")
	}
	n.stream(config)
	out.Put(connecttest.Batch("s", 0, "a=6", "a=7", "a=8", "a=9", "a=10", "a=11"))
	await(t, func() bool {
		got, err := second.Read(t.Context())
		connecttest.Pairs(t, got)
		return err != nil
	}, "the source to notice")
	connecttest.Pairs(t, connecttest.Read(t, nats.Source(), task, second.Positions).Next(1), "s.a=6")

	n.stream(jetstream.StreamConfig{Name: "queue", Retention: jetstream.WorkQueuePolicy})
	for _, name := range []string{"queue", "missing"} {
		connecttest.Blames(t, nats.Source(), plugin.Config{"url": n.url, "stream": name, "topic": "t"}, "stream")
	}
}

// Goal: a stream drops the repeats of one reading, and not what another connector or a topic made again has at the same offsets.
// Method: three task attempts write offset 0; two of them have the same reading.
func TestNATSReadings(t *testing.T) {
	n := newNATS(t)
	stream := n.stream(jetstream.StreamConfig{Name: "s"})
	batch := connecttest.Batch("s.a", 0, "k=v")
	for _, reading := range []string{"a", "a", "b"} {
		task := n.task(nats.Sink(), plugin.Config{})
		s := nats.Sink().Sink(task)
		s.(plugin.Bookkeeper).Readings(map[plugin.Partition]string{batch[0].Place.Partition: reading})
		succeed(t, s.Open(t.Context(), nil))
		succeed(t, s.Write(t.Context(), batch))
		succeed(t, s.Close())
	}
	if info, err := stream.Info(t.Context()); err != nil || info.State.Msgs != 2 {
		t.Fatal(info, err)
	}
}

// Goal: more than one window of the sink and one pull of the source pass without a failure.
// Method: 20 MB in one Write.
func TestNATSManyPulls(t *testing.T) {
	n := newNATS(t)
	n.stream(jetstream.StreamConfig{Name: "s", Storage: jetstream.MemoryStorage})
	pairs := slices.Repeat([]string{"s.a=" + strings.Repeat("x", 8000)}, 2500)
	connecttest.Write(t, nats.Sink(), n.task(nats.Sink(), plugin.Config{})).Put(connecttest.Batch("s.a", 0, pairs...))
	in := connecttest.Read(t, nats.Source(), n.task(nats.Source(), plugin.Config{"stream": "s", "topic": "t"}), nil)
	connecttest.Pairs(t, in.Next(len(pairs)), pairs...)
}

// Goal: core subjects work over TLS with authentication, a preview takes nothing from the task, and Check names the setting to
// look at.
// Method: a server without JetStream; one fault at a time.
func TestNATSCore(t *testing.T) {
	keys := harness.NewKeys(t)
	pair, err := tls.LoadX509KeyPair(keys.Cert, keys.Key)
	succeed(t, err)
	ca, err := os.ReadFile(keys.CA)
	succeed(t, err)
	s := startNATS(t, natsd.Options{
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{pair}}, TLSTimeout: 60, AuthTimeout: 60, Username: "ada", Password: "right-one",
	})
	with := func(more plugin.Config) plugin.Config {
		c := plugin.Config{"url": "tls://" + s.Addr().String(), "tls.ca": string(ca), "username": "ada", "password": "right-one"}
		maps.Copy(c, more)
		return c
	}
	for key, fault := range map[string]plugin.Config{
		"": {"jetstream": "false"}, "jetstream": {}, "password": {"password": "wrong-one"}, "url": {"tls.ca": ""},
	} {
		connecttest.Blames(t, nats.Sink(), with(fault), key)
	}
	task := connecttest.Task(t, nats.Source(), with(plugin.Config{"subjects": "a.*", "topic": "t", "payload.format": "json"}))
	in := connecttest.Read(t, nats.Source(), task, nil)
	task.Preview = true
	preview := connecttest.Read(t, nats.Source(), task, nil)
	out := connecttest.Write(t, nats.Sink(), connecttest.Task(t, nats.Sink(), with(plugin.Config{"jetstream": "false"})))
	out.Put(connecttest.Batch("a.b", 0, `={ "n": 1 }`, "=no JSON"))
	for _, r := range []*connecttest.Reading{in, preview} {
		got := r.Next(2)
		if connecttest.Pairs(t, got, `a.b={"n":1}`, "a.b=no JSON"); got[0].Bad != nil || got[1].Bad == nil {
			t.Error(got)
		}
	}
}

// A topic goes through a stream and into a topic again: message ids prevent duplicates in the first direction, source offsets in
// the second.
var _ = scenario("nats", func(t *testing.T, w *world) {
	n := newNATS(t)
	n.stream(jetstream.StreamConfig{Name: "s"})
	w.topic(t, "nats-out")
	sent := w.numbersUnderKills(t, "nats-in",
		settings{"name": "nats-sink", "connector.class": "nats-sink", "url": n.url, "topics": "nats-in", "subject": "s.${key}", "tasks.max": "2"},
		settings{"name": "nats-source", "connector.class": "nats-source", "url": n.url, "stream": "s", "topic": "nats-out"})
	exactlyOnce(t, sent, func() []int { return w.numbers(t, "nats-out", sent) })
})

// numbersUnderKills makes a topic and counts into it, with some keys, until the kills are over. It returns how many it has written.
func (w *world) numbersUnderKills(t *testing.T, topic string, connectors ...settings) (sent int) {
	t.Helper()
	send, flush := w.feed(t, topic)
	w.underKills(t, func(int) {
		for range 10 {
			send(fmt.Append(nil, "k", sent%17), []byte(strconv.Itoa(sent)))
			sent++
		}
	}, connectors...)
	flush()
	return sent
}

package load

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

func brokersAt(addresses ...string) Brokers {
	return Brokers{Seeds: addresses, Dial: (&net.Dialer{Timeout: time.Minute}).DialContext}
}

func fakeKafka(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(append(opts, kfake.NumBrokers(3))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// numbered is a value of 1,000 bytes that no other number has.
func numbered(n int) []byte {
	return []byte(strings.Repeat(string([]byte{'a' + byte(n%26), 'a' + byte(n/26%26), 'a' + byte(n/676%26), 'a' + byte(n/17576)}), 250))
}

// write sends the values 0 to n-1. beside, where not nil, runs before each thousand.
func write(t *testing.T, d ClientDoor, topic string, n int, beside func()) {
	t.Helper()
	w, err := d.Writer(patient(t), topic)
	check(t, err)
	defer w.Close()
	var all sync.WaitGroup
	for i := range n {
		if i%1000 == 0 && beside != nil {
			all.Wait()
			beside()
		}
		all.Add(1)
		w.Send(t.Context(), numbered(i), func(err error) {
			if err != nil {
				t.Errorf("value %d: %v", i, err)
			}
			all.Done()
		})
	}
	all.Wait()
}

// expect has read give the values 0 to n-1, each once.
func expect(t *testing.T, n int, read func(context.Context, func([]byte) error) error) {
	t.Helper()
	ctx, missing := patient(t), map[string]bool{}
	for i := range n {
		missing[string(numbered(i))] = true
	}
	for len(missing) > 0 {
		check(t, read(ctx, func(value []byte) error {
			if !missing[string(value)] {
				return errors.New("twice, or never written: " + string(value[:4]))
			}
			delete(missing, string(value))
			return nil
		}))
	}
}

// Goal: what the Kafka door writes, another client reads, and the door itself, with every codec and acknowledgement. Method: three
// brokers of kfake, of today and of 2.4, and Apache Kafka; more than a fetch brings of a partition, so that Kafka cuts batches off.
func TestKafkaDoor(t *testing.T) {
	t.Run("kfake", func(t *testing.T) { kafkaDoor(t, fakeKafka(t).ListenAddrs()...) })
	t.Run("old", func(t *testing.T) { kafkaDoor(t, fakeKafka(t, kfake.MaxVersions(kversion.V2_4_0())).ListenAddrs()...) })
	t.Run("apache", func(t *testing.T) { kafkaDoor(t, kafkaserver.Start(t)) })
}

func kafkaDoor(t *testing.T, addresses ...string) {
	const n = 6000
	for topic, option := range map[string]client.Option{
		"all": client.WithAcks(client.AcksAll), "leader": client.WithAcks(client.AcksLeader), "none": client.WithAcks(client.AcksNone),
		"gzip": client.WithCompression(record.CodecGzip), "snappy": client.WithCompression(record.CodecSnappy),
		"lz4": client.WithCompression(record.CodecLZ4), "zstd": client.WithCompression(record.CodecZstd),
	} {
		t.Run(topic, func(t *testing.T) {
			ctx, d := patient(t), Kafka(brokersAt(addresses...), option)
			check(t, d.Create(ctx, 3, topic))
			if err := d.Create(ctx, 3, topic); !errors.Is(err, fault.TopicAlreadyExists) {
				t.Errorf("made twice: %v", err)
			}
			r, err := d.ReaderFromEnd(ctx, topic)
			check(t, err)
			defer r.Close()
			write(t, d, topic, n, nil)
			expect(t, n, r.Read)
			other, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ConsumeTopics(topic))
			check(t, err)
			defer other.Close()
			expect(t, n, func(ctx context.Context, each func([]byte) error) error {
				f := other.PollFetches(ctx)
				err := f.Err()
				f.EachRecord(func(r *kgo.Record) { err = errors.Join(err, each(r.Value)) })
				return err
			})
			if length, err := d.Length(ctx, topic); length != n || err != nil {
				t.Errorf("length %d: %v", length, err)
			}
			check(t, d.Delete(ctx, topic))
		})
	}
	if _, err := Kafka(brokersAt(addresses...)).Length(patient(t), "never"); !errors.Is(err, fault.UnknownTopicOrPartition) {
		t.Errorf("a topic that is not there: %v", err)
	}
}

// Goal: nothing is lost or doubled where leaders move, connections break and a seed is away. Method: kfake shuffles its leaders under
// a writer and a reader, hangs up on every seventh produce and fetch, and refuses some with an error that only Apache Kafka has.
func TestKafkaDoorFollowsLeaders(t *testing.T) {
	const n = 10_000
	c := fakeKafka(t)
	var requests, spoilt atomic.Int32
	c.Control(func(q kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		key := kmsg.Key(q.Key())
		if key != kmsg.Produce && key != kmsg.Fetch || requests.Add(1)%7 != 0 {
			return nil, nil, false
		}
		produce, ok := q.(*kmsg.ProduceRequest)
		if spoilt.Add(1)%2 == 0 || !ok {
			return nil, io.EOF, true
		}
		a := produce.ResponseKind().(*kmsg.ProduceResponse)
		a.Topics = []kmsg.ProduceResponseTopic{{Topic: "moving"}}
		for _, p := range produce.Topics[0].Partitions {
			a.Topics[0].Partitions = append(a.Topics[0].Partitions,
				kmsg.ProduceResponseTopicPartition{Partition: p.Partition, ErrorCode: kerr.NotEnoughReplicasAfterAppend.Code})
		}
		return a, nil, true
	})
	away := answering(t, "")
	ctx, d := patient(t), Kafka(brokersAt(away, c.ListenAddrs()[0]))
	check(t, d.Create(ctx, 6, "moving"))
	r, err := d.Reader(ctx, "moving")
	check(t, err)
	defer r.Close()
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() { write(t, d, "moving", n, c.ShufflePartitionLeaders) })
	expect(t, n, r.Read)
	if length, err := d.Length(ctx, "moving"); length != n || err != nil || spoilt.Load() == 0 {
		t.Errorf("length %d, %d requests spoilt: %v", length, spoilt.Load(), err)
	}
}

// Goal: a batch that is cut off is left for the next fetch. Method: two batches, cut at every byte.
func TestWholeBatches(t *testing.T) {
	var b record.Builder
	check(t, b.Append(&record.Record{Value: numbered(1)}))
	one, err := b.Build(0, record.CodecNone)
	check(t, err)
	two := append(append([]byte{}, one...), one...)
	for n := range len(two) + 1 {
		whole, end := wholeBatches(two[:n])
		if len(whole) != n/len(one)*len(one) || end != record.Offset(min(n/len(one), 1)) {
			t.Fatalf("of %d bytes: %d whole, end %d", n, len(whole), end)
		}
	}
}

// Goal: the door logs in at a server that is not ours, and a wrong password is told as that. Method: kfake with a user a mechanism.
func TestKafkaLogin(t *testing.T) {
	c := fakeKafka(t, kfake.EnableSASL(),
		kfake.Superuser("PLAIN", "u", "right"), kfake.Superuser("SCRAM-SHA-256", "u", "right"), kfake.Superuser("SCRAM-SHA-512", "u", "right"))
	for _, password := range []string{"right", "wrong"} {
		auth := scram.Auth{User: "u", Pass: password}
		inPlain := plain.Auth{User: "u", Pass: password}.AsMechanism()
		for _, m := range []sasl.Mechanism{inPlain, auth.AsSha256Mechanism(), auth.AsSha512Mechanism()} {
			b := brokersAt(c.ListenAddrs()[0])
			b.Login = m
			if err := b.Ping(patient(t)); (err == nil) != (password == "right") {
				t.Errorf("%s with the %s password: %v", m.Name(), password, err)
			}
		}
	}
}

// answering listens, says the same to everybody and hangs up.
func answering(t *testing.T, answer string) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	var served sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); served.Wait() })
	served.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = conn.Read(make([]byte, 1024))
			_, _ = io.WriteString(conn, answer)
			_ = conn.Close()
		}
	})
	return l.Addr().String()
}

// Goal: what is no Kafka door, or one that is too old, is told at once. Method: servers that say something else.
func TestKafkaDoorAtOtherServers(t *testing.T) {
	for answer, want := range map[string]string{
		"":                                     "EOF",
		"HTTP/1.1 400 Bad Request\r\n\r\n":     "not of Kafka's protocol",
		"\x00\x00\x00\x08\x00\x00\x00\x02....": "not of Kafka's protocol",
		"\x00\x00\x00\x05\x00\x00\x00\x01.":    "read its answer to ApiVersions",
		"\x00\x00\x00\x10\x00\x00\x00\x01\x00\x00\x00\x00\x00\x01\x00\x03\x00\x00\x00\x02": "speaks no version of Metadata",
	} {
		if err := brokersAt(answering(t, answer)).Ping(patient(t)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", answer, err)
		}
	}
}

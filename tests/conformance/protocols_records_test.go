//go:build node || integration

package conformance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// recordClient writes records to partition 0 of a topic, and reads them. Errors have a Kafka error code.
type recordClient interface {
	write(ctx context.Context, topic string, r record.Record) (record.Offset, error)
	read(ctx context.Context, topic string, n int) ([]record.Record, error)
}

func (n native) write(ctx context.Context, topic string, r record.Record) (record.Offset, error) {
	return n.Produce(ctx, client.Record{Topic: topic, Key: r.Key, Value: r.Value, Headers: r.Headers})
}

func (n native) read(ctx context.Context, topic string, count int) (all []record.Record, err error) {
	k := n.Consumer()
	defer k.Close()
	for err = k.Assign(ctx, topic, client.FromEarliest()); err == nil && len(all) < count; {
		var got []client.Record
		got, err = k.Poll(ctx)
		for _, r := range got {
			r = r.Clone()
			all = append(all, record.Record{Offset: r.Offset, TimestampMs: r.TimestampMs, Key: r.Key, Value: r.Value, Headers: r.Headers})
		}
	}
	return all, err
}

func (f foreign) write(ctx context.Context, topic string, r record.Record) (record.Offset, error) {
	k := &kgo.Record{Topic: topic, Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		k.Headers = append(k.Headers, kgo.RecordHeader(h))
	}
	err := f.c.ProduceSync(ctx, k).FirstErr()
	return record.Offset(k.Offset), err
}

func (f foreign) read(ctx context.Context, topic string, count int) (all []record.Record, err error) {
	f.c.AddConsumeTopics(topic)
	for err == nil && len(all) < count {
		got := f.c.PollFetches(ctx)
		for _, k := range got.Records() {
			r := record.Record{Offset: record.Offset(k.Offset), TimestampMs: k.Timestamp.UnixMilli(), Key: k.Key, Value: k.Value}
			for _, h := range k.Headers {
				r.Headers = append(r.Headers, record.Header(h))
			}
			all = append(all, r)
		}
		err = got.Err()
	}
	return all, err
}

// subjects is nats.go. A stream has the subjects that begin with its name; spelled lists the subject suffixes that differ from
// their keys.
type subjects struct{ js jetstream.JetStream }

var spelled = map[string]string{"a b": "a%20b", "*": "%2A", "\x00\xff..>": "%00%FF.%2E%3E", "": "%"}

func (s subjects) write(ctx context.Context, topic string, r record.Record) (record.Offset, error) {
	m := &nats.Msg{Subject: topic + "." + string(r.Key), Data: r.Value, Header: nats.Header{}}
	if rest, ok := spelled[string(r.Key)]; ok {
		m.Subject = topic + "." + rest
	}
	for _, h := range r.Headers {
		m.Header.Add(h.Key, string(h.Value))
	}
	ack, err := s.js.PublishMsg(ctx, m, jetstream.WithRetryAttempts(0))
	var refusal *jetstream.APIError
	switch {
	case err == nil:
		return record.Offset(ack.Sequence - 1), nil
	case errors.Is(err, jetstream.ErrNoStreamResponse):
		return 0, kerr.UnknownTopicOrPartition
	case errors.As(err, &refusal) && refusal.ErrorCode == 10054: // message size exceeds maximum allowed
		return 0, kerr.MessageTooLarge
	}
	return 0, err
}

func (s subjects) read(ctx context.Context, topic string, count int) (all []record.Record, err error) {
	c, err := s.js.OrderedConsumer(ctx, topic, jetstream.OrderedConsumerConfig{})
	if err != nil {
		return nil, err
	}
	batch, err := c.Fetch(count, jetstream.FetchContext(ctx))
	if err != nil {
		return nil, err
	}
	for m := range batch.Messages() {
		meta, err := m.Metadata()
		if err != nil {
			return nil, err
		}
		r := record.Record{Offset: record.Offset(meta.Sequence.Stream - 1), TimestampMs: meta.Timestamp.UnixMilli(), Value: m.Data()}
		r.Key = []byte(strings.TrimPrefix(m.Subject(), topic+"."))
		for key, rest := range spelled {
			if m.Subject() == topic+"."+rest {
				r.Key = []byte(key)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(m.Headers())) {
			for _, value := range m.Headers().Values(name) {
				r.Headers = append(r.Headers, record.Header{Key: name, Value: []byte(value)})
			}
		}
		all = append(all, r)
	}
	return all, batch.Error()
}

// formatRecord prints a whole record on one line. nats.go keeps the order of a header's values, and not that of names.
func formatRecord(r record.Record) string {
	headers := slices.Clone(r.Headers)
	slices.SortStableFunc(headers, func(a, b record.Header) int { return strings.Compare(a.Key, b.Key) })
	return fmt.Sprintf("%d at %d: key %q, %d bytes with sum %x, headers %q", r.Offset, r.TimestampMs, r.Key, len(r.Value),
		crc32.ChecksumIEEE(r.Value), headers)
}

// crossing are the records that go through every listener.
func crossing() []record.Record {
	all := []record.Record{
		{Key: []byte("eu.17"), Value: []byte("a lamp")},
		{Key: []byte("größe"), Value: []byte("\x00\r\n\xff\r\nPUB x 0\r\n")},
		{Key: []byte("empty"), Value: []byte{}},
		{Key: []byte("headers"), Value: []byte("v"), Headers: []record.Header{
			{Key: "trace-ID", Value: []byte("1")}, {Key: "trace-ID", Value: []byte("2")}, {Key: "Note", Value: []byte("ü: a, b")},
		}},
		{Key: []byte("large"), Value: bytes.Repeat([]byte("x"), 1<<20-200), Headers: []record.Header{{Key: "a", Value: []byte("b")}}},
	}
	for key := range spelled {
		all = append(all, record.Record{Key: []byte(key), Value: []byte("its key is no subject")})
	}
	return all
}

func recordClients(t *testing.T) (map[string]recordClient, jetstream.JetStream, *client.Client) {
	ctx := testContext(t)
	m := clustertest.Start(t, cluster.Config{
		DataDir: t.TempDir(), Kafka: "127.0.0.1:0", GRPC: "127.0.0.1:0", NATS: "127.0.0.1:0", OnlyKnownTopics: true,
	})
	over, err := remote.Dial(ctx, m.GRPCAddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = over.Close() })
	nc, err := nats.Connect(m.NATSAddr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	k := newClient(t, m.KafkaAddr(), kgo.ProducerBatchMaxBytes(2<<20), kgo.UnknownTopicRetries(0), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10*time.Millisecond))
	return map[string]recordClient{"nats": subjects{js}, "kafka": foreign{c: k}, "grpc": native{over}, "in-process": native{m.Client()}},
		js, m.Client()
}

// Goal: a record is the same through NATS, Kafka, gRPC and in the process, with offset, time, key, value and headers, and so is
// an error. Method: a client of each protocol writes one table of records to one stream, and each reads all of them.
func TestRecordsCrossAllDoors(t *testing.T) {
	ctx := testContext(t)
	doors, js, admin := recordClients(t)
	for _, name := range []string{"all", "small"} {
		if _, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: name, Subjects: []string{name + ".>"}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := admin.AlterConfigs(ctx, client.ConfigChange{Topic: "small", Set: map[string]string{"max.message.bytes": "1024"}}); err != nil {
		t.Fatal(err)
	}
	var written []record.Record
	began := time.Now().UnixMilli()
	for name, d := range doors {
		for _, r := range crossing() {
			r.Offset = record.Offset(len(written))
			if at, err := d.write(ctx, "all", r); err != nil || at != r.Offset {
				t.Fatalf("%s writes key %q to offset %d, want %d: %v", name, r.Key, at, r.Offset, err)
			}
			written = append(written, r)
		}
		for topic, want := range map[string]fault.Code{"none": fault.UnknownTopicOrPartition, "small": fault.RecordTooLarge} {
			if _, err := d.write(ctx, topic, record.Record{Key: []byte("k"), Value: make([]byte, 2000)}); kafkaNumber(err) != want.Kafka() {
				t.Errorf("%s writes to %s: %v, want %v", name, topic, err, want)
			}
		}
	}
	for name, d := range doors {
		got, err := d.read(ctx, "all", len(written))
		if err != nil || len(got) != len(written) {
			t.Fatalf("%s reads %d of %d records: %v", name, len(got), len(written), err)
		}
		for i, r := range got {
			if written[i].TimestampMs == 0 && r.TimestampMs >= began && r.TimestampMs <= time.Now().UnixMilli() {
				written[i].TimestampMs = r.TimestampMs // the first reader sets the expected value
			}
			if formatRecord(r) != formatRecord(written[i]) {
				t.Errorf("%s reads\n%s, want\n%s", name, formatRecord(r), formatRecord(written[i]))
			}
		}
	}
}

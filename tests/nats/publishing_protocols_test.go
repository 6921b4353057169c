//go:build integration

package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// protocols is a node with a client of each protocol, for one stream.
type protocols struct {
	*script
	node *cluster.Member
}

func startProtocols(t *testing.T, settings string) protocols {
	t.Parallel()
	node := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), NATS: "127.0.0.1:0", Kafka: "127.0.0.1:0", SQL: &statements.Config{}})
	p := protocols{&script{reader: newReader(t, node.NATSAddr(), "ready")}, node}
	p.stream, p.responses = "s", p.subscribe("_INBOX.s.>", "")
	p.configure("CREATE", settings)
	return p
}

func (p protocols) kafka(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(p.node.KafkaAddr()))...)
	p.ok(err)
	p.Cleanup(c.Close)
	return c
}

// produce writes a record with the key "job". It takes headers as "name: value".
func (p protocols) produce(c *kgo.Client, headers ...string) error {
	r := &kgo.Record{Topic: p.stream, Key: []byte("job"), Value: []byte(strings.Repeat("compressible ", 20))}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return c.ProduceSync(p.Context(), r).FirstErr()
}

func (p protocols) health() string {
	state, err := p.node.Client().ClusterState(p.Context())
	p.ok(err)
	return fmt.Sprint(state.Checks)
}

// sqlRows collects a query's result.
type sqlRows struct {
	statements.Header
	lines []string
}

func (r *sqlRows) Begin(h statements.Header) error {
	r.Header = h
	return nil
}

func (r *sqlRows) Row(values row.Row, _ bool) error {
	var texts []string
	for i, c := range r.Columns {
		texts = append(texts, strings.Trim(string(row.AppendJSON(nil, c.Type, values[i])), `"`))
	}
	r.lines = append(r.lines, strings.Join(texts, " "))
	return nil
}

func (*sqlRows) Flush() error { return nil }

// othersRead checks what a Kafka consumer and a query get, as "offset key value". The values are JSON with the field val.
func (p protocols) othersRead(want ...string) {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.Context(), limit)
	defer cancel()
	var fetched []string
	for consumer := p.kafka(kgo.ConsumeTopics(p.stream), kgo.FetchIsolationLevel(kgo.ReadCommitted())); len(fetched) < len(want); {
		fetches := consumer.PollFetches(ctx)
		p.ok(fetches.Err())
		for _, r := range fetches.Records() {
			value := strings.TrimSuffix(strings.TrimPrefix(string(r.Value), `{"val":"`), `"}`)
			fetched = append(fetched, fmt.Sprintf("%d %s %s", r.Offset, r.Key, value))
		}
	}
	_, err := p.node.SQL().Execute(ctx, statements.Request{
		Text: "CREATE STREAM messages (k VARCHAR KEY, val VARCHAR) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON');",
	})
	p.ok(err)
	var selected sqlRows
	_, err = p.node.SQL().Query(ctx, statements.Request{Text: "SELECT ROWOFFSET, k, val FROM messages;"}, &selected)
	if p.ok(err); !slices.Equal(fetched, want) || !slices.Equal(selected.lines, want) {
		p.Errorf("Kafka reads %q and SQL %q, want %q", fetched, selected.lines, want)
	}
}

func valueOf(text string) string { return `{"val":"` + text + `"}` }

// Goal: Kafka clients and SQL read batches, but nothing of one that is not committed. Method: a first sequence, and then one of each.
func TestPublishingBatchesForOtherProtocols(t *testing.T) {
	p := startProtocols(t, `"allow_atomic":true,"allow_batched":true,"first_seq":101`)
	p.atomic("open", 1, "§.never", valueOf("uncommitted"))
	p.atomic("a", 1, "§.a", valueOf("one"))
	p.atomic("a", 2, "§.b", valueOf("two"), commit)
	p.fast("f.9.fail.1.0", 1, valueOf("three"))
	p.fast("f.9.fail.2.2", 1, valueOf("four"))
	p.othersRead("100 a one", "101 b two", "102 a three", "103 a four")
}

// Goal: Kafka clients and SQL read the totals of counters. Method: increments of two subjects.
func TestPublishingCountersForOtherProtocols(t *testing.T) {
	p := startProtocols(t, `"allow_msg_counter":true`)
	p.ask("§.a", "", "Nats-Incr: +5")
	p.ask("§.b", "", "Nats-Incr: +1")
	p.ask("§.a", "", "Nats-Incr: -7")
	p.othersRead("0 a 5", "1 b 1", "2 a -2")
}

// Goal: Kafka clients and SQL read a schedule and its message. Method: one that is due, after a message that keeps the log's start.
func TestPublishingSchedulesForOtherProtocols(t *testing.T) {
	p := startProtocols(t, `"allow_msg_schedules":true`)
	p.ask("§.first", valueOf("plain"))
	p.ask("§.job", valueOf("due"), scheduleAt(0), "Nats-Schedule-Target: §.out")
	p.othersRead("0 first plain", "1 job due", "2 out due")
}

// Goal: a Kafka record with a schedule fires, or is rejected. Method: each way to be invalid, with and without compression.
func TestPublishingSchedulesThroughKafka(t *testing.T) {
	p := startProtocols(t, `"allow_msg_schedules":true`)
	const target, rollup = "Nats-Schedule-Target: s.out", "Nats-Rollup: sub"
	due := scheduleAt(0)
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression()} {
		for _, headers := range [][]string{
			{due, target}, {due, target, "Nats-Rollup: all"}, {due, rollup}, {"Nats-Schedule: soon", target, rollup},
			{due, rollup, "Nats-Schedule-Target: elsewhere"}, {due, target, rollup, "Nats-Schedule-Source: elsewhere"},
			{due, target, rollup, "Nats-Schedule-TTL: 1h"},
		} {
			if err := p.produce(p.kafka(kgo.ProducerBatchCompression(codec)), headers...); !errors.Is(err, kerr.InvalidRecord) {
				t.Errorf("%q: %v", headers, err)
			}
		}
	}
	p.ok(p.produce(p.kafka(), due, target, rollup))
	p.awaitSequence(2)
}

// Goal: health names the schedules that do not fire, until its remedy is applied. Method: a record from before the stream had schedules;
// and a transaction that stays open.
func TestPublishingHealthOfSchedules(t *testing.T) {
	p := startProtocols(t, `"max_msgs":100`)
	p.ok(p.produce(p.kafka(), "Nats-Schedule: @hourly", "Nats-Schedule-Target: s.out"))
	p.configure("UPDATE", `"allow_msg_schedules":true`)
	says := func(text string) func() bool { return func() bool { return strings.Contains(p.health(), text) } }
	p.until("health names the bad schedule", says("nats stream rmm s 1"))
	p.api("STREAM.MSG.DELETE.s", `{"seq":1}`, `"success":true`)

	producer := p.kafka(kgo.TransactionalID("lasting"))
	p.ok(errors.Join(producer.BeginTransaction(), p.produce(producer)))
	p.ask("§.job", "due", scheduleAt(0), "Nats-Schedule-Target: §.out")
	p.until("health names the transaction", says("the schedules of stream s wait for the transaction that is open at offset 1"))
	p.ok(p.node.Client().AbortTransaction(t.Context(), "lasting"))
	p.awaitSequence(5)
	if health := p.health(); strings.Contains(health, "stream s") {
		t.Error(health)
	}
}

// Goal: no setting of a stream turns a client's message into an advisory. Method: a stream that captures advisories, with each way to
// choose a subject.
func TestPublishingForgesNoAdvisory(t *testing.T) {
	const advisory = "$JS.EVENT.ADVISORY.STREAM.DELETED."
	p := startProtocols(t, `"max_msgs":100`)
	const settings = `{"name":"s","subjects":["s.>","` + advisory + `*"],"allow_msg_schedules":true`
	p.api("STREAM.UPDATE.s", settings+`,"republish":{"src":"s.*","dest":"$JS.EVENT.ADVISORY.STREAM.CREATED.$1"}}`, "must begin with")
	p.api("STREAM.UPDATE.s", settings+`,"subject_transform":{"src":"s.as.*","dest":"`+advisory+`$1"}}`, `"state"`)
	for want, response := range map[string][]byte{
		"10190":         p.request("§.job", "", scheduleAt(0), "Nats-Schedule-Target: "+advisory+"orders"),
		"reserved":      p.request("§.as.orders", ""),
		"transforms it": p.request("§.job", "", scheduleAt(0), "Nats-Schedule-Target: §.as.orders"),
	} {
		if !strings.Contains(string(response), want) {
			t.Errorf("got %s, want %s", response, want)
		}
	}
	for _, target := range []string{advisory + "orders", "s.as.orders"} {
		if p.produce(p.kafka(), scheduleAt(0), "Nats-Rollup: sub", "Nats-Schedule-Target: "+target) == nil {
			t.Errorf("a Kafka client may schedule a message to %s", target)
		}
	}
}

// Goal: a consumer with a pinned client delivers to no worker of another protocol, and says so. Method: a Go worker before, while and
// after the consumer has that policy.
func TestPinsExcludeOtherWorkers(t *testing.T) {
	p := startProtocols(t, `"max_msgs":100`)
	p.publish("1", "2")
	for _, policy := range []jetstream.PriorityPolicy{
		jetstream.PriorityPolicyOverflow, jetstream.PriorityPolicyPinned, jetstream.PriorityPolicyPrioritized,
	} {
		_, err := p.js.CreateOrUpdateConsumer(t.Context(), p.stream, jetstream.ConsumerConfig{
			Durable: "c", PriorityPolicy: policy, PriorityGroups: []string{"g"},
		})
		p.ok(err)
		var taken []*client.Taken
		taken, err = p.node.Client().Queue(p.stream, "c").Take(t.Context(), 1)
		if policy != jetstream.PriorityPolicyPinned {
			p.ok(err)
		} else if len(taken) > 0 || fault.CodeOf(err) != fault.InvalidConfig || !strings.Contains(err.Error(), "pinned client") {
			t.Errorf("%d records, %v", len(taken), err)
		}
	}
}

//go:build node || integration

package validation_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/tests/integration"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const anyPort = "127.0.0.1:0"

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// register returns a value with the id of a new schema, whose record name is shop.Order.
func register(t *testing.T, node *cluster.Member, subject, doc string) []byte {
	t.Helper()
	text := fmt.Sprintf(`{"type":"record","name":"shop.Order","doc":%q,"fields":[]}`, subject+doc)
	v, err := node.Schemas().Register(limited(t), subject, schema.Schema{Text: text})
	must(t, err)
	return binary.BigEndian.AppendUint32([]byte{0}, uint32(v.ID))
}

func createValidated(t *testing.T, node *cluster.Member, topic string) {
	t.Helper()
	settings := map[string]string{config.KeyValueValidation: "true"}
	_, err := node.Client().CreateTopic(limited(t), client.NewTopic{Name: topic, Partitions: 1, Configs: settings})
	must(t, err)
}

// values returns all that a topic of one partition has.
func values(t *testing.T, node *cluster.Member, topic string) (all []string) {
	t.Helper()
	ctx := limited(t)
	ends, err := node.Client().Offsets(ctx, client.OffsetQuery{Topic: topic, TimestampMs: client.TimestampLatest})
	must(t, err)
	must(t, ends[0].Err)
	k := node.Client().Consumer()
	defer k.Close()
	must(t, k.Assign(ctx, topic, client.FromEarliest()))
	for next := int64(0); next < int64(ends[0].Offset); next = int64(k.Positions()[0].Offset) {
		records, err := k.Poll(ctx)
		must(t, err)
		for _, r := range records {
			all = append(all, string(r.Value))
		}
	}
	return all
}

func kafkaClient(t *testing.T, node *cluster.Member, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(node.KafkaAddr()), kgo.MetadataMinAge(50*time.Millisecond))...)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// Goal: Kafka's admin API sets and shows the settings, and they hold from then on, for keys, for record names and in every codec.
// Method: one topic whose settings change.
func TestSettingsOverKafka(t *testing.T) {
	node, ctx := clustertest.Start(t, cluster.Config{Kafka: anyPort, Schemas: languages.All()}), limited(t)
	admin := kadm.NewClient(kafkaClient(t, node))
	_, err := admin.CreateTopic(ctx, 1, 1, nil, "t")
	must(t, err)
	set := func(key, value string) {
		altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, "t")
		must(t, errors.Join(err, altered[0].Err))
	}
	byTopic, byRecord := register(t, node, "t-key", ""), register(t, node, "shop.Order", "")
	large := make([]byte, 5<<20) // more than is decompressed concurrently
	accepts := func(want bool, key, value []byte) {
		t.Helper()
		for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.ZstdCompression()} {
			c := kafkaClient(t, node, kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(8<<20))
			if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t", Key: key, Value: value}).FirstErr(); want && err != nil ||
				!want && !errors.Is(err, kerr.InvalidRecord) {
				t.Errorf("%.8q and %.8q in %v: %v", key, value, codec, err)
			}
		}
	}
	set(config.KeyMaxMessageBytes, strconv.Itoa(8<<20))
	accepts(true, []byte("plain"), []byte("plain"))
	set(config.KeyKeyValidation, "true")
	accepts(true, byTopic, []byte("plain"))
	accepts(true, nil, []byte("plain"))
	accepts(true, byTopic, large)
	accepts(false, byRecord, large)
	set(config.KeyValueValidation, "true")
	set(config.KeyValueStrategy, string(config.RecordNameStrategy))
	accepts(true, byTopic, byRecord)
	accepts(true, byTopic, nil)
	accepts(false, byTopic, byTopic)
	accepts(false, byTopic, []byte{})
	described, err := admin.DescribeTopicConfigs(ctx, "t")
	must(t, err)
	shown := map[string]string{}
	for _, c := range described[0].Configs {
		shown[c.Key] = c.MaybeValue()
	}
	if shown[config.KeyValueValidation] != "true" || shown[config.KeyKeyStrategy] != string(config.TopicNameStrategy) {
		t.Errorf("DescribeConfigs shows %v", shown)
	}
}

// Goal: the error names the invalid records of a batch, and none of it is written. Method: a conditional append, which is one batch.
func TestErrorNamesTheRecord(t *testing.T) {
	node := clustertest.Start(t, cluster.Config{Schemas: languages.All()})
	createValidated(t, node, "t")
	good, bad := client.Record{Value: register(t, node, "t-value", "")}, client.Record{Value: []byte("private")}
	err := node.Client().ProduceAt(limited(t), client.Position{Topic: "t"}, good, bad, good, bad)
	const want = `record 1 of a batch for "t" is rejected (and 1 more): ` +
		`its value does not begin with the id of a schema of the subject "t-value"`
	if !errors.Is(err, fault.InvalidRecord) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "private") {
		t.Error(err)
	}
	if got := values(t, node, "t"); got != nil {
		t.Errorf("the topic has %q", got)
	}
}

// Goal: a node without a registry accepts nothing for a validated topic, and says what to do. Method: the remedy that it names.
func TestNodeWithoutRegistry(t *testing.T) {
	node, ctx := clustertest.Start(t, cluster.Config{}), limited(t)
	createValidated(t, node, "t")
	r := client.Record{Topic: "t", Value: []byte{0, 0, 0, 0, 1}}
	if _, err := node.Client().Produce(ctx, r); !errors.Is(err, fault.PolicyViolation) || !strings.Contains(err.Error(), "Config.Schemas") {
		t.Error(err)
	}
	must(t, node.Client().AlterConfigs(ctx, client.ConfigChange{Topic: "t", Set: map[string]string{config.KeyValueValidation: "false"}}))
	_, err := node.Client().Produce(ctx, r)
	must(t, err)
}

// createOn creates a topic with one replica, on a node.
func createOn(t *testing.T, c *kgo.Client, node *cluster.Member, name, key, value string) {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: key, Value: &value}},
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{int32(node.ID())}}},
	}
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = append(q.Topics, topic)
	a, err := q.RequestWith(limited(t), c)
	must(t, err)
	must(t, kerr.ErrorForCode(a.Topics[0].ErrorCode))
}

// Goal: on three nodes, an id is accepted as soon as any node has registered it, in the producer's order; an outage of the registry delays
// a write, and a deletion ends the writes. Method: the registry's topic, the validated topic and the client have a node each.
func TestThreeNodes(t *testing.T) {
	integration.Slow(t)
	configs := clustertest.Founders(t, cluster.Config{Kafka: anyPort, Schemas: languages.All()}, 3)
	nodes, ctx := clustertest.StartEach(t, configs...), limited(t)
	leader, other, registry := nodes[0], nodes[1], nodes[2]
	// Without idempotence, nothing but the node keeps the order. Each record is a batch.
	producer := kafkaClient(t, leader, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5), kgo.ProducerLinger(0),
		kgo.ProducerBatchMaxBytes(1024), kgo.DefaultProduceTopic("t"))
	createOn(t, producer, registry, "_schemas", config.KeyCleanupPolicy, "compact")
	createOn(t, producer, leader, "t", config.KeyValueValidation, "true")
	var want []string
	numbered := func(id []byte) []byte {
		want = append(want, fmt.Sprintf("%s%600d", id, len(want)))
		return []byte(want[len(want)-1])
	}
	known := register(t, other, "t-value", "")
	for round := range 12 {
		fresh := register(t, nodes[round%3], "t-value", strconv.Itoa(round))
		if round%2 == 0 {
			_, err := other.Client().Produce(ctx, client.Record{Topic: "t", Value: numbered(fresh)}) // forwarded
			must(t, err)
			continue
		}
		burst := []*kgo.Record{{Value: numbered(fresh)}, {Value: numbered(known)}, {Value: numbered(known)}, {Value: numbered(known)}}
		must(t, producer.ProduceSync(ctx, burst...).FirstErr())
	}

	unseen := numbered(register(t, other, "t-value", "before the outage"))
	must(t, registry.Close())
	at := client.Position{Topic: "t", Offset: record.Offset(len(want) - 1)}
	err := other.Client().ProduceAt(ctx, at, client.Record{Value: unseen})
	if !errors.Is(err, fault.NotEnoughReplicas) || !strings.Contains(err.Error(), "schema registry is unavailable") {
		t.Fatalf("during the outage: %v", err)
	}
	delayed := other.Client().ProduceFuture(ctx, client.Record{Topic: "t", Value: unseen})
	clustertest.StartEach(t, configs[2])
	_, err = delayed.Wait(ctx)
	must(t, err)
	if got := values(t, other, "t"); strings.Join(got, "") != strings.Join(want, "") {
		t.Errorf("the topic has %q", strings.Fields(strings.Join(got, "")))
	}

	_, err = other.Schemas().DeleteSubject(ctx, "t-value", false)
	must(t, err)
	clustertest.Await(t, "the deleted subject to be rejected", func() bool {
		_, err := other.Client().Produce(ctx, client.Record{Topic: "t", Value: known})
		return errors.Is(err, fault.InvalidRecord)
	})
}

//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: Kafka, gRPC and NATS workers share one queue: each record goes to one of them, and a record that one gives back goes to
// another with its delivery count. Method: a share group creates the queue, and the three take turns over TCP.
func TestQueueSharedByGateways(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m, err := Start(ctx, Config{DataDir: t.TempDir(), Kafka: "127.0.0.1:0", GRPC: "127.0.0.1:0", NATS: "127.0.0.1:0"})
	ok(err)
	defer func() { ok(m.Close()) }()
	_, err = m.Client().CreateTopic(ctx, client.NewTopic{Name: "jobs", Partitions: 1})
	ok(err)
	for _, value := range []string{"a", "b", "c"} {
		ok(streamUser{t, m, "jobs"}.produce(record.CodecNone, nil, record.Record{Value: []byte(value)}))
	}
	ok(alterShareOffset(t, m, "workers", broker.ShareOffset{Topic: "jobs"}))

	overGRPC, err := remote.Dial(ctx, m.GRPCAddr())
	ok(err)
	defer func() { ok(overGRPC.Close()) }()
	taken, err := overGRPC.Queue("jobs", "workers").Take(ctx, 1)
	ok(err)

	nc, err := natsgo.Connect(m.NATSAddr())
	ok(err)
	defer nc.Close()
	js, err := jetstream.New(nc)
	ok(err)
	consumer, err := js.Consumer(ctx, "jobs", "workers")
	ok(err)
	message, err := consumer.Next()
	ok(err)

	cl, err := kgo.NewClient(kgo.SeedBrokers(m.KafkaAddr()), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"),
		kgo.FetchMaxWait(50*time.Millisecond))
	ok(err)
	defer cl.Close()
	got := fmt.Sprintf("gRPC %s, NATS %s, Kafka", taken[0].Value, message.Data())
	accept := func() {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			got += fmt.Sprintf(" %s×%d", r.Value, r.DeliveryCount())
			r.Ack(kgo.AckAccept)
		})
		ok(cl.FlushAcks(ctx))
	}
	accept()
	ok(message.Nak())
	accept()
	ok(taken[0].Ack(ctx))
	info, err := consumer.Info(ctx)
	ok(err)
	if want := "gRPC a, NATS b, Kafka c×1 b×2"; got != want || info.AckFloor.Stream != 3 {
		t.Errorf("%s with the ack floor %d, want %s and 3", got, info.AckFloor.Stream, want)
	}
}

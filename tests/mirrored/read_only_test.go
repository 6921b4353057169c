//go:build node || integration

package mirrored

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const loopback = "127.0.0.1:0"

func (s site) sql(text string) error {
	_, err := s.SQL().Execute(s.ctx, statements.Request{Text: text})
	return err
}

func (s site) post() error {
	response, err := http.Post("http://"+s.HTTPAddr()+"/api/v1/topics/t/records", "text/plain", strings.NewReader("v"))
	if err != nil {
		return err
	}
	body, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err == nil && response.StatusCode >= 300 {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

func (s site) kafka(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.KafkaAddr()), kgo.DefaultProduceTopic("t"))...)
	s.ok(err)
	s.Cleanup(c.Close)
	return c
}

func (s site) kafkaTransaction() error {
	c := s.kafka(kgo.TransactionalID("kafka"))
	s.ok(c.BeginTransaction())
	if err := c.ProduceSync(s.ctx, kgo.StringRecord("v")).FirstErr(); err != nil {
		return err
	}
	return c.EndTransaction(s.ctx, kgo.TryCommit)
}

func (s site) addToTransaction() error {
	deadline := time.Now().Add(limit)
	p, err := broker.Await(s.ctx, func(done func(broker.InitedProducer)) {
		s.port.InitProducer(broker.InitProducer{TransactionalID: new("add"), Timeout: time.Minute, ID: -1, Epoch: -1, Deadline: deadline}, done)
	})
	s.ok(err, p.Err)
	added, err := broker.Await(s.ctx, func(done func(error)) {
		by := broker.Transactor{ID: "add", Producer: p.ID, Epoch: p.Epoch}
		add := broker.AddToTransaction{Transactor: by, Partitions: []broker.PartitionName{{Topic: "t"}}, Deadline: deadline}
		s.port.AddToTransaction(add, done)
	})
	return errors.Join(added, err)
}

// writers returns every way to change the topic t, in an order in which all succeed on an ordinary topic.
func (s site) writers() (all []writer) {
	grpc, err := remote.Dial(s.ctx, s.GRPCAddr())
	s.ok(err)
	s.Cleanup(func() { s.ok(grpc.Close()) })
	conn, err := nats.Connect("nats://" + s.NATSAddr())
	s.ok(err)
	s.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	s.ok(err)
	natsStream, err := js.Stream(s.ctx, "t")
	s.ok(err, s.sql("CREATE STREAM s (n BIGINT) WITH (KAFKA_TOPIC = 't', VALUE_FORMAT = 'JSON')"))
	one := client.Record{Topic: "t", Value: []byte("v")}
	return []writer{
		{"in process", func() error { return errOf(s.produce("t")) }},
		{"gRPC", func() error { return errOf(grpc.Produce(s.ctx, one)) }},
		{"HTTP", s.post},
		{"Kafka", func() error { return s.kafka().ProduceSync(s.ctx, kgo.StringRecord("v")).FirstErr() }},
		{"a Kafka transaction", s.kafkaTransaction},
		{"adding to a transaction", s.addToTransaction},
		{"NATS", func() error { return errOf(js.Publish(s.ctx, "t.a", []byte("v"))) }},
		{"SQL", func() error { return s.sql("INSERT INTO s (n) VALUES (1)") }},
		{"a connector", func() error {
			return runner.EnsureTopic(s.ctx, runner.Attempt{Port: s.port, Task: connect.Task{Connector: "c"}}, "t")
		}},
		{"deleting a message", func() error { return natsStream.DeleteMsg(s.ctx, uint64(far)+1) }},
		{"a purge", func() error { return natsStream.Purge(s.ctx) }},
		{"deleting records", func() error { return errOf(s.Client().DeleteRecords(s.ctx, "t", 0, far)) }},
		{"a setting", func() error {
			return s.Client().AlterConfigs(s.ctx, client.ConfigChange{Topic: "t", Set: map[string]string{"retention.ms": "86400000"}})
		}},
	}
}

type writer struct {
	name  string
	write func() error
}

func errOf[T any](_ T, err error) error { return err }

// Goal: nobody but its mirror changes a mirrored topic, and each is told the remedy. Method: every protocol and request on a topic that is
// also a NATS stream. The control is the same after the promotion.
func TestReadOnly(t *testing.T) {
	c := cluster.Config{Kafka: loopback, GRPC: loopback, HTTP: loopback, NATS: loopback, SQL: &statements.Config{}}
	s := on(t, clustertest.Start(t, c))
	topic := s.create(1, `stream.config={"subjects":["t.>"],"prefix":"t."}`)
	s.copyUsual(topic.Partition(0))
	writers := s.writers()
	for _, w := range writers {
		err := w.write()
		if !errors.Is(err, kerr.PolicyViolation) && !strings.Contains(fmt.Sprint(err), "millstream mirror promote old t") {
			t.Errorf("%s: %v", w.name, err)
		}
	}
	s.readOnly("more partitions", s.Client().AddPartitions(s.ctx, "t", 2))
	s.expectUsual("t")

	s.ok(s.logs.Promote(s.ctx, topic, mirror.Promotion{}))
	for _, w := range writers {
		if err := w.write(); err != nil {
			t.Errorf("%s after the promotion: %v", w.name, err)
		}
	}
}

// Goal: a record can be erased from a copy, since no mirror would copy its erasure. Method: erase one, and go on copying. Erase the last
// batch, whose header the mirror needs to tell it from a marker. It runs in fake time, because the file with the record must be 20 s old.
func TestErasure(t *testing.T) { synctest.Test(t, eraseFromCopy) }

func eraseFromCopy(t *testing.T) {
	s := on(t, clustertest.Start(t, cluster.Config{}))
	p := s.create(1).Partition(0)
	s.copyUsual(p)
	_, err := broker.AwaitResult(s.ctx, func(done func(stream.Removed, error)) {
		s.port.RemoveRecord(broker.At{Topic: "t", Deadline: time.Now().Add(limit)}, stream.Remove{Offset: first + 1, Erase: true}, done)
	})
	s.ok(err, s.copy(p, end, s.batch(end)))
	want := fmt.Sprint([]record.Offset{first, first + 5, far, far + 1, end})
	clustertest.Await(t, "the erasure", func() bool { return fmt.Sprint(s.read("t")) == want })

	_, err = broker.AwaitResult(s.ctx, func(done func(stream.Removed, error)) {
		s.port.RemoveRecord(broker.At{Topic: "t", Deadline: time.Now().Add(limit)}, stream.Remove{Offset: end, Erase: true}, done)
	})
	s.ok(err)
	var last mirror.Records
	clustertest.Await(t, "the erasure of the last batch", func() bool {
		last = s.logs.Read(s.ctx, []mirror.Read{{Partition: p, From: end, MaxBytes: 1}}, 1, 0)[0]
		return last.Emptied != nil
	})
	s.equal("what is left of it", fmt.Sprint(len(last.Batches), last.Next, last.Emptied.LastOffset(), last.Emptied.MaxTimestampMs()),
		fmt.Sprint(0, end+1, end, timeOf(end)))
}

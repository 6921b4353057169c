//go:build integration

package handover

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// burst is how many records an asynchronous writer sends at a time, without waiting for earlier ones.
const burst = 4

func (w *world) startClients() {
	w.change.Store("none")
	w.startActorCalls()
	w.startPostgres()
	w.startNATSWriters()
	w.startBuckets()
	w.startNATSConsumers()
	w.startMemoryConsumers()
	w.startWatcher()
	w.startGRPC()
	w.startGRPCReaders()
	w.startHTTP()
	w.startKafka()
	w.startWideReads()
	w.awaitProgress()
	w.awaitInSync()
}

func (w *world) createTopic(name string) string {
	_, err := w.admin.EnsureTopic(w.t.Context(), client.NewTopic{Name: name, Partitions: 1})
	w.check(err)
	w.topics = append(w.topics, name)
	return name
}

// pipeline is repeat for a writer that does not wait for responses.
func (w *world) pipeline(topic string, send func(ctx context.Context, n int) error) {
	w.repeat(topic, burst, func(ctx context.Context, n int) (err error) {
		for i := 0; i < burst && err == nil; i++ {
			err = send(ctx, n*burst+i)
		}
		return err
	})
}

func (w *world) dialNATS() jetstream.JetStream {
	conn, err := nats.Connect(w.entry.NATS())
	w.check(err)
	w.t.Cleanup(conn.Close)
	failed := func(_ jetstream.JetStream, m *nats.Msg, err error) { w.fail(m.Subject, err) }
	js, err := jetstream.New(conn, jetstream.WithPublishAsyncErrHandler(failed))
	w.check(err)
	return js
}

func (w *world) createStream(name string) jetstream.JetStream {
	js := w.dialNATS()
	_, err := js.CreateStream(w.t.Context(), jetstream.StreamConfig{Name: name, Subjects: []string{name}, Replicas: 3})
	w.check(err)
	w.topics = append(w.topics, name)
	return js
}

func (w *world) startNATSWriters() {
	core, sync, async, ids := w.createStream("core"), w.createStream("sync"), w.createStream("async"), w.createStream("ids")
	w.pipeline("core", func(_ context.Context, n int) error { return core.Conn().Publish("core", valueOf(n)) })
	w.repeat("sync", 1, func(ctx context.Context, n int) error {
		_, err := sync.Publish(ctx, "sync", valueOf(n))
		return err
	})
	w.pipeline("async", func(_ context.Context, n int) error {
		_, err := async.PublishAsync("async", valueOf(n))
		return err
	})
	w.pipeline("ids", func(_ context.Context, n int) error { // a message id takes its whole batch through the stream's actor
		var options []jetstream.PublishOpt
		if n%3 == 0 {
			options = append(options, jetstream.WithMsgID(strconv.Itoa(n)))
		}
		_, err := ids.PublishAsync("ids", valueOf(n), options...)
		return err
	})
}

// startBuckets changes one key in three ways. Its revision counts the writes.
func (w *world) startBuckets() {
	kv, err := w.dialNATS().CreateKeyValue(w.t.Context(), jetstream.KeyValueConfig{Bucket: "b", Replicas: 3})
	w.check(err)
	w.topics = append(w.topics, "KV_b")
	w.repeat("key-value", 0, func(ctx context.Context, n int) (err error) {
		switch n % 3 {
		case 0:
			_, err = kv.Put(ctx, "k", valueOf(n))
		case 1:
			_, err = kv.Update(ctx, "k", valueOf(n), uint64(n))
		default:
			err = w.callHTTP(ctx, http.MethodPut, "/api/v1/buckets/kv/b/entry?key=k", "application/json", valueOf(n))
		}
		if err != nil {
			return err
		}
		entry, err := kv.Get(ctx, "k")
		if err == nil && entry.Revision() != uint64(n+1) {
			return fmt.Errorf("revision %d after %d writes", entry.Revision(), n+1)
		}
		return err
	})
}

// startNATSConsumers pulls from two durable consumers. Neither may get a message twice, whether or not it waits for its acks.
func (w *world) startNATSConsumers() {
	for stream, confirm := range map[string]bool{"sync": true, "ids": false} {
		consumer, err := w.dialNATS().CreateConsumer(w.t.Context(), stream, jetstream.ConsumerConfig{Durable: "reader"})
		w.check(err)
		next := 0
		w.repeat("pulls of "+stream, 0, func(ctx context.Context, _ int) error {
			batch, err := consumer.Fetch(map[bool]int{true: 1, false: 2 * burst}[confirm], jetstream.FetchMaxWait(3*time.Second))
			if err != nil {
				return err
			}
			for m := range batch.Messages() {
				ack := m.Ack
				if confirm {
					ack = func() error { return m.DoubleAck(ctx) }
				}
				if err := cmp.Or(checkValue(m.Data(), next), ack()); err != nil {
					return err
				}
				next++
			}
			return batch.Error()
		})
	}
}

// startGRPC writes with the Go client, and with generated stubs, which do not retry.
func (w *world) startGRPC() {
	records, goClient := apiv1.NewRecordsClient(w.grpc), w.dialGo()
	w.repeat(w.createTopic("go"), 1, func(ctx context.Context, n int) error {
		_, err := goClient.Produce(ctx, client.Record{Topic: "go", Value: valueOf(n)})
		return err
	})
	w.repeat(w.createTopic("unary"), 1, func(ctx context.Context, n int) error {
		r, err := records.Publish(ctx, &apiv1.PublishRequest{Topic: "unary", Records: []*apiv1.Record{{Value: valueOf(n)}}})
		if err != nil {
			return err
		}
		return wire.Refusal(r.Appended[0].Error)
	})
	stream, err := records.Produce(w.t.Context())
	w.check(err)
	w.repeat(w.createTopic("streamed"), burst, func(_ context.Context, n int) error {
		for i := n * burst; i < (n+1)*burst; i++ {
			list := &apiv1.ProduceRequest_Records{Records: &apiv1.RecordList{Records: []*apiv1.Record{{Value: valueOf(i)}}}}
			if err := stream.Send(&apiv1.ProduceRequest{Id: uint64(i + 1), Topic: "streamed", Content: list}); err != nil {
				return err
			}
		}
		for range burst {
			r, err := stream.Recv()
			if err = cmp.Or(err, wire.Refusal(r.GetError())); err != nil {
				return err
			}
			if err := wire.Refusal(r.Appended[0].Error); err != nil {
				return err
			}
		}
		return nil
	})
}

// read returns the values that a topic has from an offset on, without waiting for more.
func (w *world) read(ctx context.Context, topic string, from int) (values [][]byte, err error) {
	request := &apiv1.ReadRequest{Partitions: []*apiv1.ReadPartition{{Topic: topic, Offset: int64(from)}}}
	r, err := apiv1.NewRecordsClient(w.grpc).Read(ctx, request)
	if err != nil {
		return nil, err
	}
	for _, record := range r.Partitions[0].GetData().GetRecords() {
		values = append(values, record.Value)
	}
	return values, wire.Refusal(r.Partitions[0].Error)
}

func (w *world) startGRPCReaders() {
	next := 0
	w.repeat("gRPC reads", 0, func(ctx context.Context, _ int) error {
		values, err := w.read(ctx, "unary", next)
		for _, value := range values {
			err = cmp.Or(err, checkValue(value, next))
			next++
		}
		return err
	})
	// With several groups, every node coordinates some.
	w.repeat("offset commits", 0, func(ctx context.Context, n int) error {
		r, err := apiv1.NewGroupsClient(w.grpc).CommitOffsets(ctx, &apiv1.CommitOffsetsRequest{
			Group: fmt.Sprint("group-", n%8), Offsets: []*apiv1.CommittedOffset{{Topic: "unary", Offset: int64(n)}},
		})
		if err != nil {
			return err
		}
		return wire.Refusal(r.Offsets[0].Error)
	})
}

func (w *world) callHTTP(ctx context.Context, method, path, contentType string, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+w.entry.HTTP()+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", contentType)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	// The REST proxy and a read report some errors inside a response with status 200.
	if response.StatusCode >= 300 || strings.Contains(strings.ReplaceAll(string(text), `"error":null`, ""), `"error":`) {
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	return err
}

func (w *world) startHTTP() {
	w.repeat(w.createTopic("http"), 1, func(ctx context.Context, n int) error {
		const path = "/api/v1/topics/http/records"
		return cmp.Or(w.callHTTP(ctx, http.MethodPost, path, "application/json", valueOf(n)),
			w.callHTTP(ctx, http.MethodGet, path+"?from=-1", "", nil))
	})
	w.repeat(w.createTopic("rest"), 1, func(ctx context.Context, n int) error {
		body := fmt.Appendf(nil, `{"records":[{"value":%s}]}`, valueOf(n))
		return w.callHTTP(ctx, http.MethodPost, "/topics/rest", "application/vnd.kafka.json.v2+json", body)
	})
}

func (w *world) startPostgres() {
	conn, err := pgx.Connect(w.t.Context(), "postgres://test@"+w.entry.Postgres()+"/millstream?sslmode=disable")
	w.check(err)
	w.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	_, err = conn.Exec(w.t.Context(), "CREATE STREAM inserts (n bigint) WITH (KAFKA_TOPIC = '"+w.createTopic("inserts")+"')")
	w.check(err)
	w.repeat("inserts", 1, func(ctx context.Context, n int) error {
		if _, err := conn.Exec(ctx, "INSERT INTO inserts VALUES ($1)", n); err != nil || n%10 > 0 {
			return err
		}
		_, err := conn.Exec(ctx, "SELECT n FROM inserts LIMIT 1")
		return err
	})
}

// startActorCalls calls an actor that replies with the count of its messages.
func (w *world) startActorCalls() {
	registration := rawworker.Registration("calls", "1")
	registration.Types[0].Inputs, registration.Types[0].Partitions = nil, 1
	worker, err := rawworker.Connect(w.t.Context(), w.entry.GRPC(), registration)
	w.check(err)
	ended := worker.Serve(rawworker.Count)
	w.t.Cleanup(func() { w.t.Logf("the worker has ended: %v", <-ended) })
	caller := w.dialGo()
	count := func(ctx context.Context, id string) ([]byte, error) {
		return caller.CallActor(ctx, call.Request{To: call.Address{App: "calls", Type: "counter", ID: id}, Message: []byte("1")})
	}
	w.await("the application", func() bool {
		_, err := count(w.t.Context(), "first")
		return err == nil
	})
	topics, err := w.admin.Topics(w.t.Context())
	w.check(err)
	for _, topic := range topics {
		if strings.HasPrefix(topic.Name, "calls") {
			w.topics = append(w.topics, topic.Name)
		}
	}
	w.repeat("actor calls", 0, func(ctx context.Context, n int) error {
		reply, err := count(ctx, "counted")
		if err == nil && string(reply) != strconv.Itoa(n+1) {
			return fmt.Errorf("the count is %s after %d calls", reply, n+1)
		}
		return err
	})
}

// startKafka writes with and without idempotence. Without it, an error for a batch that was appended would cause a duplicate.
func (w *world) startKafka() {
	for topic, options := range map[string][]kgo.Opt{"idempotent": nil, "plain": {kgo.DisableIdempotentWrite()}} {
		producer := w.dialKafka(options...)
		w.pipeline(w.createTopic(topic), func(ctx context.Context, n int) error {
			producer.Produce(ctx, &kgo.Record{Topic: topic, Value: valueOf(n)}, func(_ *kgo.Record, err error) { w.fail(topic, err) })
			return nil
		})
	}
}

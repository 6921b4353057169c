//go:build node || integration

package validation_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// post returns the response as an error, unless it has the offset of a record.
func post(url, contentType string, body []byte) error {
	response, err := http.Post(url, contentType, bytes.NewReader(body))
	if err != nil {
		return err
	}
	text, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err == nil && !bytes.Contains(text, []byte(`"offset":0`)) {
		return errors.New(strings.ReplaceAll(string(text), `\"`, `"`))
	}
	return err
}

func jetStream(t *testing.T, node *cluster.Member, topic string) jetstream.JetStream {
	conn, err := nats.Connect("nats://" + node.NATSAddr())
	must(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	must(t, err)
	stream := map[string]string{config.KeyStream: fmt.Sprintf(`{"subjects":["%s.>"]}`, topic)}
	must(t, node.Client().AlterConfigs(limited(t), client.ConfigChange{Topic: topic, Set: stream}))
	return js
}

// protocols open a way to write values to a topic.
var protocols = map[string]func(t *testing.T, node *cluster.Member, topic string) func(value []byte) error{
	"in-process": func(t *testing.T, node *cluster.Member, topic string) func([]byte) error {
		return through(t, node.Client(), topic)
	},
	"grpc": func(t *testing.T, node *cluster.Member, topic string) func([]byte) error {
		c, err := remote.Dial(limited(t), node.GRPCAddr())
		must(t, err)
		t.Cleanup(func() { must(t, c.Close()) })
		return through(t, c, topic)
	},
	"kafka": func(t *testing.T, node *cluster.Member, topic string) func([]byte) error {
		return func(value []byte) error {
			c := kafkaClient(t, node, kgo.TransactionalID(topic))
			must(t, c.BeginTransaction())
			err := c.ProduceSync(limited(t), &kgo.Record{Topic: topic, Value: value}).FirstErr()
			if errors.Is(err, kerr.InvalidRecord) {
				return kafkaRejection(t, c, node, topic, value)
			}
			must(t, err)
			return c.EndTransaction(limited(t), kgo.TryCommit)
		}
	},
	"http": func(_ *testing.T, node *cluster.Member, topic string) func([]byte) error {
		return func(value []byte) error {
			return post("http://"+node.HTTPAddr()+"/api/v1/topics/"+topic+"/records", "application/octet-stream", value)
		}
	},
	"rest-proxy": func(_ *testing.T, node *cluster.Member, topic string) func([]byte) error {
		return func(value []byte) error {
			body := fmt.Appendf(nil, `{"records":[{"value":%q}]}`, base64.StdEncoding.EncodeToString(value))
			return post("http://"+node.HTTPAddr()+"/topics/"+topic, "application/vnd.kafka.binary.v2+json", body)
		}
	},
	"jetstream": func(t *testing.T, node *cluster.Member, topic string) func([]byte) error {
		js := jetStream(t, node, topic)
		return func(value []byte) error {
			_, err := js.Publish(limited(t), topic+".a", value)
			return err
		}
	},
}

// kafkaRejection returns the message of a Produce response, which franz-go's producer drops. The response must name the record (KIP-467).
func kafkaRejection(t *testing.T, c *kgo.Client, node *cluster.Member, topic string, value []byte) error {
	described, err := node.Client().Topic(limited(t), topic)
	must(t, err)
	var batch record.Builder
	must(t, errors.Join(batch.Append(&record.Record{}), batch.Append(&record.Record{Value: value})))
	records, err := batch.Build(0, record.CodecNone)
	must(t, err)
	q := kmsg.NewPtrProduceRequest()
	q.Topics = []kmsg.ProduceRequestTopic{
		{Topic: topic, TopicID: described.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}
	a, err := q.RequestWith(limited(t), c.Broker(int(node.ID())))
	must(t, err)
	p := a.Topics[0].Partitions[0]
	if p.ErrorCode != kerr.InvalidRecord.Code || len(p.ErrorRecords) != 1 || p.ErrorRecords[0].RelativeOffset != 1 {
		t.Fatalf("the response is %+v", p)
	}
	return errors.New(*p.ErrorMessage)
}

func through(t *testing.T, c *client.Client, topic string) func([]byte) error {
	return func(value []byte) error {
		_, err := c.Produce(limited(t), client.Record{Topic: topic, Value: value})
		return err
	}
}

func namesSubject(err error, topic string) bool {
	return err != nil && strings.Contains(err.Error(), fmt.Sprintf(`the subject "%s-value"`, topic))
}

// Goal: every protocol rejects a value without an id, with an unknown id and with that of another subject, names the subject, and then
// accepts a valid one. Method: a topic for each, which must have only that value in the end.
func TestProtocols(t *testing.T) {
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	node := clustertest.Start(t, cluster.Config{Kafka: anyPort, GRPC: anyPort, NATS: anyPort, HTTP: anyPort, Schemas: languages.All()})
	foreign := register(t, node, "other-value", "")
	for topic, open := range protocols {
		t.Run(topic, func(t *testing.T) {
			createValidated(t, node, topic)
			write := open(t, node, topic)
			for _, invalid := range [][]byte{[]byte("plain"), {0, 0, 0, 9, 9}, foreign} {
				if err := write(invalid); !namesSubject(err, topic) {
					t.Errorf("%q: %v", invalid, err)
				}
			}
			valid := register(t, node, topic+"-value", "")
			must(t, write(valid))
			if got := values(t, node, topic); !slices.Equal(got, []string{string(valid)}) {
				t.Errorf("the topic has %q", got)
			}
		})
	}
}

// Goal: an invalid NATS message costs only itself, and plain NATS cannot get one in. Method: alternating messages that leave together.
func TestNATSRejectsSingleMessages(t *testing.T) {
	node := clustertest.Start(t, cluster.Config{NATS: anyPort, Schemas: languages.All()})
	createValidated(t, node, "t")
	js, id := jetStream(t, node, "t"), register(t, node, "t-value", "")
	var want []string
	for n := range 200 {
		want = append(want, fmt.Sprintf("%s%d", id, n))
		must(t, js.Conn().Publish("t.a", []byte("plain")))
		must(t, js.Conn().Publish("t.a", []byte(want[n])))
	}
	ack, err := js.Publish(limited(t), "t.a", id)
	must(t, err)
	if got := values(t, node, "t"); ack.Sequence != 201 || !slices.Equal(got, append(want, string(id))) {
		t.Errorf("the sequence is %d, and the topic has %q", ack.Sequence, got)
	}
}

// Goal: INSERT over PostgreSQL's protocol is validated. Method: a stream in JSON and one in Avro, on the same topic.
func TestPostgresInsert(t *testing.T) {
	sql := &statements.Config{Formats: schemaformat.All}
	node := clustertest.Start(t, cluster.Config{Postgres: anyPort, Schemas: languages.All(), SQL: sql})
	createValidated(t, node, "t")
	ctx := limited(t)
	conn, err := pgconn.Connect(ctx, "postgres://ada@"+node.PostgresAddr()+"/millstream?sslmode=disable")
	must(t, err)
	defer func() { must(t, conn.Close(ctx)) }()
	insert := func(format string) error {
		must(t, conn.Exec(ctx, fmt.Sprintf("CREATE STREAM in_%s (n INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='%[1]s')", format)).Close())
		return conn.Exec(ctx, "INSERT INTO in_"+format+" VALUES (1)").Close()
	}
	if err := insert("json"); !namesSubject(err, "t") {
		t.Error(err)
	}
	must(t, insert("avro"))
	if got := values(t, node, "t"); len(got) != 1 || got[0][0] != 0 {
		t.Errorf("the topic has %q", got)
	}
}

// Goal: a task's invalid output meets its error policy, and the valid outputs beside it are written. Method: a copy of four records,
// under the policies Fail and Skip.
func TestTasks(t *testing.T) {
	node := clustertest.Start(t, cluster.Config{Schemas: languages.All(), DefaultPartitions: 1})
	run := func(ctx context.Context, name string, decision topology.Decision) error {
		b := topology.NewBuilder(name, topology.OnError(decision.Always))
		topology.From(b, topology.NewTopic("in", serde.Bytes, serde.Bytes)).To(topology.NewTopic("t", serde.Bytes, serde.Bytes))
		built, err := b.Build()
		if err != nil {
			return err
		}
		return node.Run(ctx, built)
	}
	createValidated(t, node, "t")
	_, err := node.Client().CreateTopic(limited(t), client.NewTopic{Name: "in"})
	must(t, err)
	id := string(register(t, node, "t-value", ""))
	for _, value := range []string{"plain", id + "1", "plain", id + "2"} {
		must(t, through(t, node.Client(), "in")([]byte(value)))
	}
	if err := run(limited(t), "failing", topology.Fail); !namesSubject(err, "t") {
		t.Error(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- run(ctx, "skipping", topology.Skip) }()
	clustertest.Await(t, "the valid records", func() bool { return len(values(t, node, "t")) >= 2 })
	stop()
	if err, got := <-ended, values(t, node, "t"); !slices.Equal(got, []string{id + "1", id + "2"}) {
		t.Errorf("the topic has %q: %v", got, err)
	}
}

// oneValue is a source of one record.
type oneValue struct {
	value []byte
	read  bool
}

func (s *oneValue) Open(_ context.Context, from connect.Resume) error {
	s.read = len(from.Positions) > 0
	return nil
}

func (s *oneValue) Read(ctx context.Context) ([]connect.Record, error) {
	if s.read {
		return nil, backoff.Sleep(ctx, 10*time.Millisecond)
	}
	s.read = true
	return []connect.Record{{Topic: "t", Value: data.Bytes(s.value), Position: connect.Position{Where: "a", At: connect.Mark{1}}}}, nil
}

func (*oneValue) Acked(context.Context, []connect.Position) error { return nil }
func (*oneValue) Close() error                                    { return nil }

// Goal: a source whose record is invalid says so, skips nothing, and goes on once the schema is there. Method: a record with the first id.
func TestConnectors(t *testing.T) {
	value := []byte{0, 0, 0, 0, 1}
	plugin := connect.Plugin{
		Name: "one", Guarantee: connect.ExactlyOnce, ValueConverter: "bytes",
		Source: func(connect.Task) connect.Source { return &oneValue{value: value} },
	}
	node := clustertest.Start(t, cluster.Config{Schemas: languages.All(), Connect: &worker.Config{Plugins: []connect.Plugin{plugin}}})
	createValidated(t, node, "t")
	_, _, err := node.Connect().Put(limited(t), caller.Who{}, "one", map[string]string{"connector.class": "one"})
	must(t, err)
	clustertest.Eventually(t, func() error {
		status, err := node.Connect().Status(limited(t), caller.Who{}, "one")
		if err == nil && (len(status.Tasks) == 0 || !namesSubject(errors.New(status.Tasks[0].LastError), "t")) {
			return fmt.Errorf("the status is %+v", status)
		}
		return err
	})
	register(t, node, "t-value", "")
	clustertest.Await(t, "the record", func() bool { return slices.Equal(values(t, node, "t"), []string{string(value)}) })
}

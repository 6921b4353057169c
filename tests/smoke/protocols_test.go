package smoke

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
)

// protocol is a client of the topic visits.
type protocol struct {
	name  string
	write func(value string)
	read  func(count int) string // waits for so many records, and returns their values with spaces between them
}

// Goal: each protocol writes a record, and reads those of all five, unchanged and in order. Method: one topic on the real binary,
// and each protocol's usual client.
func TestEveryProtocol(t *testing.T) {
	n := startNode(t)
	n.createTopic("visits")
	protocols := []protocol{overKafka(n), overNATS(n), overGRPC(n), overHTTP(n), overPostgres(n)}
	var written []string
	for _, p := range protocols {
		value := `{"via":"` + p.name + `"}`
		p.write(value)
		written = append(written, value)
	}
	for _, p := range protocols {
		n.equal("read over "+p.name, p.read(len(written)), strings.Join(written, " "))
	}
}

func overKafka(n node) protocol {
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka()), kgo.DefaultProduceTopic("visits"), kgo.ConsumeTopics("visits"))
	n.ok(err)
	n.t.Cleanup(c.Close)
	write := func(value string) { n.ok(c.ProduceSync(n.ctx, kgo.StringRecord(value)).FirstErr()) }
	read := func(count int) string {
		var values []string
		for len(values) < count {
			fetches := c.PollFetches(n.ctx)
			n.ok(fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		}
		return strings.Join(values, " ")
	}
	return protocol{"kafka", write, read}
}

func overNATS(n node) protocol {
	conn, err := nats.Connect(n.NATS(), nats.Timeout(limit))
	n.ok(err)
	n.t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	n.ok(err)
	stream, err := js.CreateStream(n.ctx, jetstream.StreamConfig{Name: "visits", Subjects: []string{"visits.>"}})
	n.ok(err)
	write := func(value string) {
		_, err := js.Publish(n.ctx, "visits.1", []byte(value)) // the key is 1, which the REST proxy can read as JSON
		n.ok(err)
	}
	read := func(count int) string {
		consumer, err := stream.CreateConsumer(n.ctx, jetstream.ConsumerConfig{Durable: "reader"})
		n.ok(err)
		batch, err := consumer.Fetch(count, jetstream.FetchMaxWait(limit))
		n.ok(err)
		var values []string
		for message := range batch.Messages() {
			values = append(values, string(message.Data()))
		}
		n.ok(batch.Error())
		return strings.Join(values, " ")
	}
	return protocol{"nats", write, read}
}

func overGRPC(n node) protocol {
	write := func(value string) {
		_, err := n.client.Produce(n.ctx, client.Record{Topic: "visits", Value: []byte(value)})
		n.ok(err)
	}
	return protocol{"grpc", write, func(count int) string { return n.consume("visits", count) }}
}

// overHTTP uses the REST proxy.
func overHTTP(n node) protocol {
	const (
		control = "application/vnd.kafka.v2+json"
		records = "application/vnd.kafka.json.v2+json"
		reader  = "/consumers/readers/instances/one"
	)
	write := func(value string) {
		n.request(http.MethodPost, "/topics/visits", records, `{"records":[{"value":`+value+`}]}`)
	}
	read := func(count int) string {
		n.request(http.MethodPost, "/consumers/readers", control, `{"name":"one","format":"json","auto.offset.reset":"earliest"}`)
		n.request(http.MethodPost, reader+"/assignments", control, `{"partitions":[{"topic":"visits","partition":0}]}`)
		var values []string
		for len(values) < count {
			var polled []struct{ Value json.RawMessage }
			n.ok(json.Unmarshal([]byte(n.request(http.MethodGet, reader+"/records", records, "")), &polled))
			for _, r := range polled {
				values = append(values, string(r.Value))
			}
		}
		return strings.Join(values, " ")
	}
	return protocol{"http", write, read}
}

// overPostgres sees the field via of each value as a column.
func overPostgres(n node) protocol {
	n.sql("CREATE STREAM visits (via text) WITH (KAFKA_TOPIC = 'visits', VALUE_FORMAT = 'JSON')")
	write := func(value string) {
		var visit struct{ Via string }
		n.ok(json.Unmarshal([]byte(value), &visit))
		n.sql("INSERT INTO visits VALUES ('" + visit.Via + "')")
	}
	read := func(int) string { // a query reads to the end of the topic
		return strings.NewReplacer("[[", `{"via":"`, "]]", `"}`, "] [", `"} {"via":"`).Replace(n.sql("SELECT via FROM visits"))
	}
	return protocol{"postgres", write, read}
}

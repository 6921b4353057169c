package golang

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/sr"
)

// Goal: SQL reads a record of franz-go's sr client with the columns of its schema, and that client reads what SQL writes. Method: a
// query doubles one field; the bytes of Avro are written out here.
func TestFranzGoRecordThroughSQL(t *testing.T) {
	t.Parallel()
	httpAddress := freeAddress(t)
	m := &member{t: t, dir: t.TempDir(), address: freeAddress(t), options: []string{"--http-listen", httpAddress, "--topics-auto-create"}}
	m.start()
	t.Cleanup(m.kill)
	ctx, r := testContext(t), sure(sr.NewClient(sr.URLs("http://"+httpAddress)))
	made := sure(r.CreateSchema(ctx, "s-value", sr.Schema{Schema: `{"type":"record","name":"o","fields":[{"name":"amount","type":"long"}]}`}))

	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	var header sr.ConfluentHeader
	producer := sure(sarama.NewSyncProducer([]string{m.address}, config))
	defer func() { _ = producer.Close() }()
	seven := append(sure(header.AppendEncode(nil, made.ID, nil)), 14)
	if _, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "s", Value: sarama.ByteEncoder(seven)}); err != nil {
		t.Fatal(err)
	}
	resp := sure(http.Post("http://"+httpAddress+"/ksql", "text/plain", strings.NewReader(`CREATE STREAM s WITH (VALUE_FORMAT='AVRO');
		CREATE STREAM doubled WITH (VALUE_FORMAT='AVRO') AS SELECT amount * 2 AS twice FROM s;`)))
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s", sure(io.ReadAll(resp.Body)))
	}

	consumer := sure(sarama.NewConsumer([]string{m.address}, config))
	defer func() { _ = consumer.Close() }()
	partition := sure(consumer.ConsumePartition("doubled", 0, 0))
	defer func() { _ = partition.Close() }()
	select {
	case got := <-partition.Messages():
		id, payload, err := header.DecodeID(got.Value)
		if text := sure(r.SchemaTextByID(ctx, id)); err != nil || string(payload) != "\x02\x1c" || !strings.Contains(text, `["null","long"]`) {
			t.Errorf("%q of the schema %s, %v", payload, text, err)
		}
	case <-ctx.Done():
		t.Fatal("no record has come")
	}
}

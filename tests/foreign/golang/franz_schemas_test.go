package golang

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/sr"
)

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Goal: franz-go's client of a registry works unchanged: it registers, finds the schema of a record after a crash, learns which
// field is not compatible, and administers. Method: its calls, one after the other; sarama carries the record.
func TestFranzGoRegistry(t *testing.T) {
	t.Parallel()
	http := freeAddress(t)
	m := &member{t: t, dir: t.TempDir(), address: freeAddress(t), options: []string{"--http-listen", http}}
	m.start()
	t.Cleanup(m.kill)
	ctx, r := testContext(t), sure(sr.NewClient(sr.URLs("http://"+http)))
	is := func(want string, got ...any) {
		t.Helper()
		if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
			t.Errorf("got %s, want %s", text, want)
		}
	}
	record := func(kind string) sr.Schema {
		return sr.Schema{Schema: `{"type":"record","name":"order","fields":[{"name":"amount","type":"` + kind + `"}]}`}
	}
	made := sure(r.CreateSchema(ctx, "orders-value", record("long")))
	is("orders-value 1 1", made.Subject, made.Version, made.ID)

	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	admin := sure(sarama.NewClusterAdmin([]string{m.address}, config))
	is("<nil> <nil>", admin.CreateTopic("orders", &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false), admin.Close())
	var header sr.ConfluentHeader
	producer := sure(sarama.NewSyncProducer([]string{m.address}, config))
	_, _, err := producer.SendMessage(&sarama.ProducerMessage{
		Topic: "orders", Value: sarama.ByteEncoder(append(sure(header.AppendEncode(nil, made.ID, nil)), 14)),
	})
	is("<nil> <nil>", err, producer.Close())
	m.crash()
	consumer := sure(sarama.NewConsumer([]string{m.address}, config))
	partition := sure(consumer.ConsumePartition("orders", 0, 0))
	id, payload, err := header.DecodeID((<-partition.Messages()).Value)
	is("1 [14] <nil> <nil> <nil>", id, payload, err, partition.Close(), consumer.Close())
	is(record("long").Schema, sure(r.SchemaTextByID(ctx, id)))

	_, err = r.CreateSchema(ctx, "orders-value", record("string"))
	refusal, _ := errors.AsType[*sr.ResponseError](err)
	is("409 true", refusal.ErrorCode, strings.Contains(refusal.Message, "amount"))
	checked := sure(r.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), "orders-value", -1, record("string")))
	is("false 1", checked.Is, len(checked.Messages))

	list := sr.Schema{Schema: `["null","order"]`, References: []sr.SchemaReference{{Name: "order", Subject: "orders-value", Version: 1}}}
	is("2 2", sure(r.CreateSchema(ctx, "a/b", list)).ID, sure(r.LookupSchema(ctx, "a/b", list)).ID)
	is("a/b", sure(r.SchemaReferences(ctx, "orders-value", 1))[0].Subject)
	is("[a/b orders-value] [AVRO PROTOBUF JSON] 2", sure(r.Subjects(ctx)), sure(r.SupportedTypes(ctx)), len(sure(r.AllSchemas(ctx))))
	set := r.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFullTransitive}, "a/b")[0]
	is("FULL_TRANSITIVE FULL_TRANSITIVE BACKWARD", set.Level, r.Compatibility(ctx, "a/b")[0].Level, r.Compatibility(ctx)[0].Level)
	is("<nil> READONLY <nil>", r.SetMode(ctx, sr.ModeReadOnly, "a/b")[0].Err, r.Mode(ctx, "a/b")[0].Mode, r.ResetMode(ctx, "a/b")[0].Err)
	is("[1] [1]", sure(r.DeleteSubject(ctx, "a/b", sr.SoftDelete)), sure(r.DeleteSubject(ctx, "a/b", sr.HardDelete)))
	is("<nil> []", r.DeleteSchema(ctx, "orders-value", 1, sr.SoftDelete), sure(r.Subjects(ctx)))
}

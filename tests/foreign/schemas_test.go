//go:build integration

package foreign

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	millstream "github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/avro"
	"github.com/millstream-io/millstream/state/serde/jsonschema"
	"github.com/millstream-io/millstream/state/serde/protobuf"
	"github.com/millstream-io/millstream/topology"
)

type order struct {
	Amount int64 `avro:"amount" json:"amount"`
}

// exchange writes a value for the script, and returns what reads the one that the script has written.
func exchange[T any](t *testing.T, m *cluster.Member, language string, s serde.Serde[T], v T, amount func(T) int64) func() {
	if _, err := millstream.Send(t.Context(), m.Client(), topology.NewTopic("go-"+language, serde.String, s), "k", v); err != nil {
		t.Fatal(err)
	}
	return func() {
		got, err := millstream.Read(t.Context(), m.Client(), topology.NewTopic("py-"+language, serde.String, s), millstream.FromEarliest(), 1)
		if err != nil || amount(got[0].Value) != 7 {
			t.Errorf("%s: read %v, %v", language, got, err)
		}
	}
}

// Goal: Confluent's serializers for Python register, write and read in all three languages, exchange records with the serdes of
// Go, and learn which field is not compatible. Method: a script; it says what it has read and what was rejected.
func TestConfluentSerializers(t *testing.T) {
	run := python("python", "confluent_schemas.py")(t, nil)
	m := clustertest.Start(t, cluster.Config{
		DataDir: t.TempDir(), Kafka: "127.0.0.1:0", HTTP: "127.0.0.1:0", AutoCreateTopics: true, DefaultPartitions: 1, Schemas: languages.All(),
	})
	r, amount := m.Schemas(), func(o order) int64 { return o.Amount }
	reads := []func(){
		exchange(t, m, "avro", avro.Of[order](r), order{5}, amount),
		exchange(t, m, "json", jsonschema.Of[order](r, `{"title":"order","type":"object"}`), order{5}, amount),
		exchange(t, m, "protobuf", protobuf.Of[*apiv1.AppClock](r), &apiv1.AppClock{StreamTimeMs: 5}, (*apiv1.AppClock).GetStreamTimeMs),
	}
	c := play(t, "confluent_schemas.py", run(m.KafkaAddr(), "http://"+m.HTTPAddr()), nil)
	c.end()
	const want = "[avro 5 7 json 5 7 protobuf 5 7] [FULL False 1 1 [1] True [1] [1]]"
	if got := fmt.Sprint(c.facts("read"), c.facts("admin")); got != want || len(c.facts("refused")) != 3 {
		t.Errorf("got %s, want %s and three refusals\n%s", got, want, c.log())
	}
	for _, refusal := range c.facts("refused") {
		if !strings.Contains(refusal, " 409 ") || !strings.Contains(refusal, "amount") {
			t.Errorf("refused %s", refusal)
		}
	}
	for _, read := range reads {
		read()
	}
}

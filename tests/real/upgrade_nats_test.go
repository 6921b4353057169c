//go:build integration

package real

import (
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// expectJetStreamToWait asks for each setting of a stream or a consumer that 0.3.0 does not know. All must be refused with the cause.
func (s *featureSite) expectJetStreamToWait(cause string) {
	conn, err := nats.Connect(s.node().NATS())
	if err != nil {
		s.t.Fatal(err)
	}
	defer conn.Close()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(limit))
	if err != nil {
		s.t.Fatal(err)
	}
	const origin = "stream_earlier_nats"
	refused := func(name string, err error) {
		if !strings.Contains(fmt.Sprint(err), cause) {
			s.t.Errorf("%s: %v, want %q", name, err, cause)
		}
	}
	for _, c := range []jetstream.StreamConfig{
		{Name: "atomic", AllowAtomicPublish: true},
		{Name: "counters", AllowMsgCounter: true},
		{Name: "schedules", AllowMsgSchedules: true},
		{Name: "first", FirstSeq: 100},
		{Name: "transform", SubjectTransform: &jetstream.SubjectTransformConfig{Source: ">", Destination: "to.>"}},
		{Name: "republish", RePublish: &jetstream.RePublish{Source: "republish", Destination: "copy"}},
		{Name: "mirror", Mirror: &jetstream.StreamSource{Name: origin}},
		{Name: "sources", Sources: []*jetstream.StreamSource{{Name: origin}}},
	} {
		_, err := js.CreateStream(s.t.Context(), c)
		refused(c.Name, err)
	}
	for _, c := range []jetstream.ConsumerConfig{
		{Durable: "overlap", FilterSubjects: []string{origin + ".a.*", origin + ".*.b"}},
		{Durable: "ranked", PriorityPolicy: jetstream.PriorityPolicyPrioritized, PriorityGroups: []string{"g"}},
	} {
		_, err := js.CreateConsumer(s.t.Context(), origin, c)
		refused(c.Durable, err)
	}
}

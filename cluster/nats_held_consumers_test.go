//go:build node || integration

package cluster

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/partition/machine/meta"
)

// Goal: overlapping filters, priority groups and advisories wait while an upgrade from 0.3.0 is held open. Method: the same requests
// during the hold and after it; the first advisory must be of a later consumer.
func TestConsumerFeaturesWaitForAHold(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	ok := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	m, err := Start(ctx, Config{Logger: slog.New(slog.DiscardHandler), NATS: "127.0.0.1:0"})
	ok(err)
	defer func() { _ = m.Close() }()
	ok(m.metadata.Define(ctx, meta.HoldUpgrade(m.table.Load(), meta.BeforeHolds)))
	conn, err := natsgo.Connect(m.NATSAddr(), natsgo.NoReconnect())
	ok(err)
	defer conn.Close()
	advisories, err := conn.SubscribeSync("$JS.EVENT.>")
	ok(err)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	ok(err)
	s, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "s", Subjects: []string{"s.>"}})
	ok(err)
	_, err = s.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "plain", FilterSubjects: []string{"s.a.*", "s.b.*"}})
	ok(err)
	configs := []jetstream.ConsumerConfig{
		{Durable: "overlap", FilterSubjects: []string{"s.a.*", "s.*.x"}},
		{Durable: "ranked", PriorityPolicy: jetstream.PriorityPolicyPrioritized, PriorityGroups: []string{"g"}},
	}
	for _, c := range configs {
		if _, err := s.CreateConsumer(ctx, c); !strings.Contains(fmt.Sprint(err), "held open") {
			t.Errorf("%s during the hold: %v", c.Durable, err)
		}
	}
	ok(m.Client().FinishUpgrade(ctx))
	for _, c := range configs {
		_, err := s.CreateConsumer(ctx, c)
		ok(err)
	}
	first, err := advisories.NextMsg(time.Minute)
	if ok(err); first.Subject != "$JS.EVENT.ADVISORY.CONSUMER.CREATED.s.overlap" {
		t.Errorf("the first advisory is %s", first.Subject)
	}
}

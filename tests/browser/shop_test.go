package browser

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	httpconnectors "github.com/millstream-io/millstream/cluster/connectors/http"
	"github.com/millstream-io/millstream/cluster/connectors/kafka"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

// shop is a node with what a small shop would have on it: orders, an application that counts them, and a group that is behind.
type shop struct {
	*cluster.Member
	t *testing.T
}

func countOrders() (*topology.Topology, error) {
	b := topology.NewBuilder("order-counts")
	orders := topology.From(b, topology.NewTopic[string, string]("orders", nil, nil), topology.FromEarliest())
	orders.Filter(func(_, order string) bool { return strings.Contains(order, `"gift"`) }).
		To(topology.NewTopic[string, string]("gifts", nil, nil))
	paid := orders.Filter(func(_, order string) bool { return !strings.Contains(order, "cancelled") })
	topology.GroupBy(paid, serde.String, func(customer, _ string) string { return strings.ToLower(customer) }).
		Count(topology.KV("per-customer", serde.String, serde.Int64)).ToStream().
		To(topology.NewTopic("customer-totals", serde.String, serde.JSON[int64]()))
	return b.Build()
}

func openMember(t *testing.T) *shop {
	t.Helper()
	connectors := worker.Config{Plugins: []connect.Plugin{generator.Source(), httpconnectors.Sink(), kafka.Mirror(), clustertest.TableSink()}}
	m := clustertest.Start(t, cluster.Config{
		HTTP: "127.0.0.1:0", Kafka: "127.0.0.1:0", Schemas: languages.All(), Connect: &connectors, Filter: expression.Filter,
		Decode: schemaconvert.Decoder,
		SQL:    &statements.Config{},
		NATS:   "127.0.0.1:0", GRPC: "127.0.0.1:0",
	})
	return &shop{Member: m, t: t}
}

func openShop(t *testing.T) *shop {
	t.Helper()
	s := openMember(t)
	s.topics(3, "orders", "gifts", "customer-totals")
	counting, err := countOrders()
	check(t, err)
	s.beside(func(ctx context.Context) {
		if err := s.Run(ctx, counting); err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	})
	s.commit("billing", "orders", 3)
	return s
}

// beside runs something until the test ends.
func (s *shop) beside(run func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { run(s.t.Context()) })
	s.t.Cleanup(running.Wait)
}

func (s *shop) topics(partitions int, names ...string) {
	s.t.Helper()
	for _, name := range names {
		_, err := s.Client().CreateTopic(s.t.Context(), client.NewTopic{Name: name, Partitions: partitions})
		check(s.t, err)
	}
}

// commit makes a group that stands at the beginning of a topic.
func (s *shop) commit(group, topic string, partitions record.Partition) {
	s.t.Helper()
	var offsets []client.GroupOffset
	for p := range partitions {
		offsets = append(offsets, client.GroupOffset{TopicPartition: client.TopicPartition{Topic: topic, Partition: p}})
	}
	check(s.t, s.Client().SetGroupOffsets(s.t.Context(), group, offsets...))
}

func (s *shop) write(topic, key, value string) {
	s.t.Helper()
	_, err := s.Client().Produce(s.t.Context(), client.Record{Topic: topic, Key: []byte(key), Value: []byte(value)})
	check(s.t, err)
}

// sell has a client write orders until the test ends.
func (s *shop) sell(clientID string) {
	s.beside(func(ctx context.Context) {
		c, tick := s.NewClient(client.WithClientID(clientID)), time.NewTicker(100*time.Millisecond)
		defer func() { _ = c.Close() }() // the last orders are given up
		defer tick.Stop()
		for n := 0; ctx.Err() == nil; <-tick.C {
			for range 3 + n%5 {
				n++
				order := fmt.Sprintf(`{"id":%d,"kind":%q,"amount":%d.50}`, n, []string{"book", "gift", "tea", "cancelled", "tea"}[n%5], n*37%200)
				c.ProduceAsync(ctx, client.Record{Topic: "orders", Key: fmt.Appendf(nil, "C-%d", n*n%31), Value: []byte(order)},
					func(client.Delivery) {})
			}
		}
	})
}

// read has a member of a group read a topic until the test ends.
func (s *shop) read(clientID, group, topic string) {
	s.t.Helper()
	c := s.NewClient(client.WithClientID(clientID))
	g, err := c.Group(s.t.Context(), group, []string{topic})
	check(s.t, err)
	s.beside(func(ctx context.Context) {
		for ctx.Err() == nil {
			_, _ = g.Poll(ctx) // the page tells how far it comes
		}
		_ = c.Close()
	})
}

// post sends JSON to the HTTP listener, which has to take it.
func (s *shop) post(path, body string) {
	s.t.Helper()
	answer, err := http.Post("http://"+s.HTTPAddr()+path, "application/json", strings.NewReader(body))
	check(s.t, err)
	text, err := io.ReadAll(answer.Body)
	check(s.t, err)
	check(s.t, answer.Body.Close())
	if answer.StatusCode >= http.StatusMultipleChoices {
		s.t.Fatalf("%s: %s %s", path, answer.Status, text)
	}
}

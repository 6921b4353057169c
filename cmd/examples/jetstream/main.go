package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/proto/record"
)

func main() { stage.Main("jetstream", run) }

// run starts a node with a NATS listener on a free port. Everything else would work against `millstream server` too.
func run(ctx context.Context, out io.Writer) (err error) {
	m, err := cluster.Start(ctx, cluster.Config{NATS: "127.0.0.1:0"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	nc, err := nats.Connect(m.NATSAddr())
	if err != nil {
		return err
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	if err := publish(ctx, js, out); err != nil {
		return err
	}
	if err := work(ctx, js, out); err != nil {
		return err
	}
	return count(ctx, m, js, out)
}

var orders = []struct{ id, country, item string }{
	{"1", "de", "a lamp"}, {"2", "fr", "a unicorn"}, {"1", "de", "a lamp"}, {"3", "de", "a chair"},
}

// publish sends one order twice, like a client that missed the acknowledgement.
func publish(ctx context.Context, js jetstream.JetStream, out io.Writer) error {
	if _, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "orders", Subjects: []string{"orders.>"}}); err != nil {
		return err
	}
	for _, o := range orders {
		ack, err := js.Publish(ctx, "orders."+o.country, []byte(o.item), jetstream.WithMsgID(o.id))
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "published %s: sequence %d, duplicate %v\n", o.item, ack.Sequence, ack.Duplicate)
	}
	return nil
}

// work ships the orders that it can. An order that it gives up becomes a dead letter, a feature that JetStream itself lacks.
func work(ctx context.Context, js jetstream.JetStream, out io.Writer) error {
	failed, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "orders-failed", Subjects: []string{"failed.>"}})
	if err != nil {
		return err
	}
	shipping, err := js.CreateConsumer(ctx, "orders", jetstream.ConsumerConfig{
		Durable: "shipping", Metadata: map[string]string{"millstream.dead_letters": "orders-failed"},
	})
	if err != nil {
		return err
	}
	for range 3 {
		m, err := shipping.Next(jetstream.FetchContext(ctx))
		if err != nil {
			return err
		}
		if string(m.Data()) == "a unicorn" {
			err = m.TermWithReason("out of stock")
		} else if err = m.DoubleAck(ctx); err == nil {
			fmt.Fprintf(out, "shipped %s\n", m.Data())
		}
		if err != nil {
			return err
		}
	}
	letters, err := failed.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{})
	if err != nil {
		return err
	}
	m, err := letters.Next(jetstream.FetchContext(ctx))
	if err == nil {
		fmt.Fprintf(out, "dead letter on %s: %s, %s\n", m.Subject(), m.Data(), m.Headers().Get(record.HeaderDeadReason))
	}
	return err
}

// count runs the topology, and watches its results in a bucket until all orders are counted.
func count(ctx context.Context, m *cluster.Member, js jetstream.JetStream, out io.Writer) error {
	totals, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "totals"})
	if err != nil {
		return err
	}
	topo, err := CountOrders()
	if err != nil {
		return err
	}
	var job sync.WaitGroup
	defer job.Wait()
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	job.Go(func() { stop(m.Run(running, topo)) })

	watcher, err := totals.WatchAll(running)
	if err != nil {
		return err
	}
	seen := map[string]string{}
	for e := range watcher.Updates() {
		if e != nil { // nil marks the end of the initial values
			seen[e.Key()] = string(e.Value())
		}
		if seen["de"] == "2" && seen["fr"] == "1" {
			fmt.Fprintln(out, "totals:", seen)
			return watcher.Stop()
		}
	}
	return context.Cause(running)
}

//go:build integration

package handover

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
)

// receiver returns a function that checks the values which a client is sent. Each counts as a request.
func (w *world) receiver(name string) func(value []byte) {
	l := &loop{name: name}
	w.loops = append(w.loops, l)
	var failed atomic.Bool
	return func(value []byte) {
		if err := checkValue(value, int(l.done.Add(1)-1)); err != nil && !failed.Swap(true) {
			w.fail(name, err)
		}
	}
}

// startMemoryConsumers consumes with an ordered consumer, and with a non-durable one in memory that acknowledges.
func (w *world) startMemoryConsumers() {
	js := w.dialNATS()
	ordered, err := js.OrderedConsumer(w.t.Context(), "async", jetstream.OrderedConsumerConfig{})
	w.check(err)
	config := jetstream.ConsumerConfig{MemoryStorage: true, InactiveThreshold: patience, AckWait: time.Hour}
	inMemory, err := js.CreateConsumer(w.t.Context(), "sync", config)
	w.check(err)
	for name, consumer := range map[string]jetstream.Consumer{"ordered consumer": ordered, "memory consumer": inMemory} {
		receive := w.receiver(name)
		consuming, err := consumer.Consume(func(m jetstream.Msg) {
			if receive(m.Data()); consumer == inMemory {
				w.fail(name, m.Ack())
			}
		}, jetstream.ConsumeErrHandler(func(_ jetstream.ConsumeContext, err error) { w.fail(name, err) }))
		w.check(err)
		w.t.Cleanup(consuming.Stop)
	}
}

// startWatcher puts a value, and waits until a watcher has it.
func (w *world) startWatcher() {
	kv, err := w.dialNATS().CreateKeyValue(w.t.Context(), jetstream.KeyValueConfig{Bucket: "watched", Replicas: 3, History: 5})
	w.check(err)
	w.topics = append(w.topics, "KV_watched")
	watcher, err := kv.WatchAll(w.t.Context(), jetstream.UpdatesOnly())
	w.check(err)
	w.repeat("watcher", 0, func(ctx context.Context, n int) error {
		if _, err := kv.Put(ctx, "k", valueOf(n)); err != nil {
			return err
		}
		select {
		case entry := <-watcher.Updates():
			if entry == nil {
				return errors.New("the watcher has ended")
			}
			return checkValue(entry.Value(), n)
		case <-time.After(patience):
			return errors.New("the update has not arrived")
		}
	})
}

// startWideReads reads several partitions in one call. Their leaders move at different times.
func (w *world) startWideReads() {
	request := &apiv1.ReadRequest{Partitions: []*apiv1.ReadPartition{{Topic: "go"}, {Topic: "unary"}, {Topic: "streamed"}}}
	w.repeat("gRPC reads of several partitions", 0, func(ctx context.Context, _ int) error {
		r, err := apiv1.NewRecordsClient(w.grpc).Read(ctx, request)
		for i, p := range r.GetPartitions() {
			err = cmp.Or(err, wire.Refusal(p.Error))
			for n, record := range p.Data.Records {
				err = cmp.Or(err, checkValue(record.Value, int(request.Partitions[i].Offset)+n))
			}
			request.Partitions[i].Offset = p.Data.NextOffset
		}
		return err
	})
}

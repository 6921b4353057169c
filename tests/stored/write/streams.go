package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/tests/stored"
)

// stream writes a stream that has lost records to a limit, a purge and a deletion, and a queue with an ack floor, an acknowledged
// record after the floor, and some unacknowledged deliveries.
func stream(ctx context.Context, m *cluster.Member, w stored.Written, pack func(stored.Written) error) error {
	nc, err := nats.Connect(m.NATSAddr())
	if err != nil {
		return err
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	w.Streamed = &stored.Streamed{
		Stream: "streamed", Queue: "workers", Subject: "streamed.later",
		Values:  map[uint64]string{2: "a2", 4: "a4", 6: "c6", 7: "a7", 8: "d8", 9: "d9"},
		Removed: map[uint64]string{1: "a1", 3: "b3", 5: "c5"},
		Floor:   2, Open: map[uint64]uint64{4: 1, 7: 1, 8: 0, 9: 0},
	}
	s, err := js.CreateStream(ctx, jetstream.StreamConfig{
		Name: "streamed", Subjects: []string{"streamed.>"}, MaxMsgsPerSubject: 3, Duplicates: 100 * 365 * 24 * time.Hour,
	})
	if err != nil {
		return err
	}
	for _, value := range []string{"a1", "a2", "b3", "a4", "c5", "c6", "a7", "d8", "d9"} {
		if _, err := js.Publish(ctx, "streamed."+value[:1], []byte(value), jetstream.WithMsgID(value)); err != nil {
			return err
		}
	}
	if err := errors.Join(s.Purge(ctx, jetstream.WithPurgeSubject("streamed.b")), s.DeleteMsg(ctx, 5)); err != nil {
		return err
	}
	if err := work(ctx, s); err != nil {
		return fmt.Errorf("work at the queue: %w", err)
	}
	return pack(w)
}

func work(ctx context.Context, s jetstream.Stream) error {
	q, err := s.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "workers", AckWait: 10 * time.Second})
	if err != nil {
		return err
	}
	for _, ack := range []bool{true, false, true, false} {
		msg, err := q.Next()
		if err == nil && ack {
			err = msg.DoubleAck(ctx)
		}
		if err != nil {
			return err
		}
	}
	_, err = s.UpdateConsumer(ctx, q.CachedInfo().Config) // the response comes when all earlier changes are stored
	return err
}

// mark adds a stream that has written a subject delete marker.
func mark(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	w.Marked = &stored.Marked{Topic: "marked"}
	_, err := m.Client().CreateTopic(ctx, client.NewTopic{Name: "marked", Partitions: 1, Configs: map[string]string{
		"stream.config": `{"subjects":["marked.>"],"prefix":"marked.","allow_rollup":true,"allow_ttl":true,"marker_ttl_ns":3153600000000000000}`,
	}})
	if err != nil {
		return err
	}
	return w.Marked.Expire(ctx, m)
}

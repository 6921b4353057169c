package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/tests/stored"
)

// compactAndErase adds a topic that was compacted to two records of a key, and a stream with one record that was erased and
// one that waits for it.
func compactAndErase(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	c := m.Client()
	configs := map[string]string{"cleanup.policy": "compact", "compaction.keep.per.key": "2", "max.compaction.lag.ms": "1"}
	if _, err := c.CreateTopic(ctx, client.NewTopic{Name: "history", Partitions: 1, Configs: configs}); err != nil {
		return err
	}
	if err := lead(ctx, m, "history"); err != nil {
		return err
	}
	nc, err := nats.Connect(m.NATSAddr())
	if err != nil {
		return err
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	s, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "erased", Subjects: []string{"erased.>"}})
	if err != nil {
		return err
	}
	write := func(topic string, values ...string) (err error) {
		for _, v := range values {
			_, failed := c.Produce(ctx, client.Record{Topic: topic, Key: []byte("k"), Value: []byte(v)})
			err = errors.Join(err, failed)
		}
		return err
	}
	history := stored.Thinned{Topic: "history", Values: []string{"2", "3"}}
	w.Thinned = []stored.Thinned{history, {Topic: "erased", Values: []string{"a", "b", "c"}}}
	return errors.Join(write("history", "1", "2", "3"), write("erased", "a", "gone", "b"), s.SecureDeleteMsg(ctx, 2),
		stored.Thinned{Topic: "erased", Values: []string{"a", "b"}}.Await(ctx, c), history.Await(ctx, c),
		write("erased", "waits", "c"), s.SecureDeleteMsg(ctx, 4))
}

// lead makes m the leader of a topic with one partition. A client reads from its node's replica, and in an idle partition only the
// leader sees max.compaction.lag.ms pass.
func lead(ctx context.Context, m *cluster.Member, topic string) error {
	return stored.Await(ctx, func() error {
		t, err := m.Client().Topic(ctx, topic)
		if err != nil || t.Partitions[0].Leader == m.ID() {
			return err
		}
		return errors.Join(fmt.Errorf("node %d leads %s", t.Partitions[0].Leader, topic), m.Client().TransferLeader(ctx, topic, 0, m.ID()))
	})
}

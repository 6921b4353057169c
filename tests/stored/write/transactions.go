package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/stored"
)

var errAbort = errors.New("this transaction is to be aborted")

// transact writes transactions that are committed, one that is aborted, and one that is open while pack runs. Its client is
// outside of the node, which would abort the open transactions of its own clients on close.
func transact(ctx context.Context, m *cluster.Member, w stored.Written, pack func(stored.Written) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := remote.Dial(ctx, m.GRPCAddr(), remote.With(client.WithPartitioner(client.Explicit)))
	if err != nil {
		return err
	}
	defer c.Close()
	x := &stored.Transacted{Topic: "transacted", Group: "transactors", Open: "open"}
	w.Transacted = x
	topic := client.NewTopic{Name: x.Topic, Partitions: stored.Partitions, Configs: map[string]string{"retention.ms": "-1"}}
	if _, err := c.CreateTopic(ctx, topic); err != nil {
		return err
	}
	x.Compacted = "settled"
	if err := compactTransactions(ctx, m, c, x.Compacted); err != nil {
		return fmt.Errorf("compact transactions: %w", err)
	}
	run := func(id, value string, then func() error) error {
		x.All = append(x.All, value)
		o := client.GroupOffset{Offset: record.Offset(len(x.All)), LeaderEpoch: record.NoEpoch}
		o.Topic = x.Topic
		err := c.Transact(ctx, id, func(tx *client.Tx) error {
			for p := range record.Partition(stored.Partitions) {
				if _, err := tx.Produce(ctx, client.Record{Topic: x.Topic, Partition: p, Value: []byte(value)}); err != nil {
					return err
				}
			}
			if err := tx.CommitOffsets(ctx, x.Group, o); err != nil {
				return err
			}
			return then()
		})
		if err == nil {
			x.Committed, x.Position = append(x.Committed, value), o.Offset
		}
		return err
	}
	commit := func() error { return nil }
	if err := run("steady", "committed", commit); err != nil {
		return err
	}
	if err := run("steady", "aborted", func() error { return errAbort }); !errors.Is(err, errAbort) {
		return fmt.Errorf("abort a transaction: %w", err)
	}
	err = run(x.Open, "open", func() error {
		if err := run("steady", "committed behind the open one", commit); err != nil {
			return err
		}
		if err := pack(w); err != nil {
			return err
		}
		cancel()
		return errAbort
	})
	if errors.Is(err, errAbort) {
		return nil
	}
	return err
}

// compactTransactions commits two values of one key to a new compacted topic, and waits for the compaction pass that removes the first.
func compactTransactions(ctx context.Context, m *cluster.Member, c *client.Client, topic string) error {
	configs := map[string]string{"cleanup.policy": "compact", "max.compaction.lag.ms": "1"}
	if _, err := c.CreateTopic(ctx, client.NewTopic{Name: topic, Partitions: 1, Configs: configs}); err != nil {
		return err
	}
	if err := lead(ctx, m, topic); err != nil {
		return err
	}
	for _, value := range []string{"old", "new"} {
		if err := c.Transact(ctx, "steady", func(tx *client.Tx) error {
			_, err := tx.Produce(ctx, client.Record{Topic: topic, Key: []byte("k"), Value: []byte(value)})
			return err
		}); err != nil {
			return err
		}
	}
	for {
		if value, err := stored.FirstValue(ctx, c, topic); err != nil || value == "new" {
			return err
		}
		<-time.After(time.Second)
	}
}

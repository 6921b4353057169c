package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/stored"
)

var errAbort = errors.New("this transaction is to be aborted")

// transact writes transactions that are committed, one that is aborted, and one that is open while pack runs. Its client is
// outside of the member, which would abort what its own have open when it closes.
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

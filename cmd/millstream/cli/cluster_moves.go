package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) clusterTransferCommand() *urfave.Command {
	return &urfave.Command{
		Name: "transfer-leader", Usage: "transfer the leadership of a partition to another node", ArgsUsage: "TOPIC/N [NODE]",
		Description: "Without NODE the leader chooses an in-sync replica. The balancer leaves it there, until `cluster balance unpin`.",
		Flags:       []urfave.Flag{addrFlag(), timeoutFlag()},
		Action:      s.clusterTransfer,
	}
}

func (s *shell) clusterTransfer(c *urfave.Context) error {
	topic, n, ok := partitionNamed(c.Args().First())
	if c.NArg() < 1 || c.NArg() > 2 || !ok {
		return usage("%s takes TOPIC/N, and optionally a NODE", c.Command.HelpName).hint("%s orders/0 2", c.Command.HelpName)
	}
	to, err := parseNodeID(c.Args().Get(1))
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		before, err := leaderOf(ctx, cl, topic, int(n))
		if err != nil {
			return err
		}
		for now := before; ; {
			if to != 0 && now == to || to == 0 && now != before && now != 0 {
				if now != to || now == before { // naming the leader pins it
					if err := cl.TransferLeader(ctx, topic, record.Partition(n), now); err != nil && to == 0 {
						s.notef("the balancer may move the leader back: %v", err)
					}
				}
				fmt.Fprintf(s.Stdout, "node %d leads %s/%d\n", now, topic, n)
				return nil
			}
			if err := cl.TransferLeader(ctx, topic, record.Partition(n), to); err != nil {
				return refused(fmt.Sprintf("the leader of %s/%d was not asked", topic, n), err)
			}
			for range 10 { // about as long as an election; by then the leader has abandoned the transfer
				if backoff.Sleep(ctx, 100*time.Millisecond) != nil {
					return fail(exitUnreachable, fmt.Sprintf("node %d still leads %s/%d", before, topic, n)).
						because("no other node took over within the time limit").hint("`millstream cluster health` shows which replicas are in sync")
				}
				if now, err = leaderOf(ctx, cl, topic, int(n)); err != nil {
					return err
				}
				if now != before && now != 0 {
					break
				}
			}
		}
	})
}

// partitionNamed parses TOPIC/N.
func partitionNamed(word string) (topic string, n int64, ok bool) {
	topic, number, ok := strings.Cut(word, "/")
	n, err := strconv.ParseInt(number, 10, 32)
	return topic, n, ok && err == nil && n >= 0
}

// leaderOf returns the leader of a partition, or 0 if none is known.
func leaderOf(ctx context.Context, cl *client.Client, topic string, n int) (record.MemberID, error) {
	t, err := topicOf(ctx, cl, access.Describe, topic)
	if err != nil {
		return 0, err
	}
	if n >= len(t.Partitions) {
		return 0, fail(exitNotFound, fmt.Sprintf("topic %q has no partition %d", topic, n)).
			because("it has %s, numbered from 0", count(int64(len(t.Partitions)), "partition"))
	}
	if p := t.Partitions[n]; p.LeaderEpoch != record.NoEpoch {
		return p.Leader, nil
	}
	return 0, nil
}

func parseNodeID(word string) (record.MemberID, error) {
	if word == "" {
		return 0, nil
	}
	id, err := strconv.ParseUint(word, 10, 64)
	if err != nil || id == 0 {
		return 0, usage("%q is not the number of a node", word).hint("millstream cluster ls")
	}
	return record.MemberID(id), nil
}

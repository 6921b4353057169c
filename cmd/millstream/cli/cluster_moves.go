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
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) clusterTransferCommand() *urfave.Command {
	return &urfave.Command{
		Name: "transfer-leader", Usage: "have another member lead a partition", ArgsUsage: "TOPIC/N [MEMBER]",
		Description: "Without MEMBER the leader chooses one that keeps up.",
		Flags:       []urfave.Flag{addrFlag(), timeoutFlag()},
		Action:      s.clusterTransfer,
	}
}

func (s *shell) clusterTransfer(c *urfave.Context) error {
	topic, number, ok := strings.Cut(c.Args().First(), "/")
	n, err := strconv.ParseInt(number, 10, 32)
	if c.NArg() < 1 || c.NArg() > 2 || !ok || err != nil || n < 0 {
		return usage("%s takes TOPIC/N, and perhaps a MEMBER", c.Command.HelpName).hint("%s orders/0 2", c.Command.HelpName)
	}
	to, err := memberNumber(c.Args().Get(1))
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
				fmt.Fprintf(s.Stdout, "member %d leads %s/%d\n", now, topic, n)
				return nil
			}
			if err := cl.TransferLeader(ctx, topic, record.Partition(n), to); err != nil {
				return refused(fmt.Sprintf("the leader of %s/%d was not asked", topic, n), err)
			}
			for range 10 { // an election takes about as long; the leader gives up by itself then
				if !waitOr(ctx, 100*time.Millisecond) {
					return fail(exitUnreachable, fmt.Sprintf("member %d still leads %s/%d", before, topic, n)).
						because("no other member took over within the time limit").hint("`millstream cluster health` tells who keeps up")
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

// leaderOf is the member that leads a partition, 0 where none is known.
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

func memberNumber(word string) (record.MemberID, error) {
	if word == "" {
		return 0, nil
	}
	id, err := strconv.ParseUint(word, 10, 64)
	if err != nil || id == 0 {
		return 0, usage("%q is no number of a member", word).hint("millstream cluster ls")
	}
	return record.MemberID(id), nil
}

func (s *shell) clusterReplaceCommand() *urfave.Command {
	return &urfave.Command{
		Name: "replace", Usage: "have others take the replicas of a member that is dead, or is to go", ArgsUsage: "OLD [NEW]",
		Description: "Without NEW all other members share them.",
		Flags:       []urfave.Flag{addrFlag(), timeoutFlag()},
		Action:      s.clusterReplace,
	}
}

func (s *shell) clusterReplace(c *urfave.Context) error {
	if c.NArg() < 1 || c.NArg() > 2 {
		return usage("%s takes the number of a member, and perhaps that of another", c.Command.HelpName).hint("millstream cluster ls")
	}
	old, err := memberNumber(c.Args().First())
	if err != nil {
		return err
	}
	to, err := memberNumber(c.Args().Get(1))
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if err := cl.ReplaceMember(ctx, old, to); err != nil {
			return refused(fmt.Sprintf("member %d was not replaced", old), err)
		}
		state, err := cl.ClusterState(ctx)
		if err != nil {
			return refused("how far that is could not be asked", err)
		}
		moving, kept := 0, 0
		for _, p := range state.Troubled {
			if p.Moving {
				moving++
			}
		}
		for _, m := range state.Members {
			if m.ID == old {
				kept = m.Replicas
			}
		}
		if moving == 0 && kept > 0 {
			return fail(exitConflict, fmt.Sprintf("nobody can take the %s of member %d", count(int64(kept), "replica"), old)).
				because("all others have replicas of the same partitions already, or member %d has the only ones and is away", old).
				hint("start another member that joins the cluster, then say this again")
		}
		fmt.Fprintf(s.Stdout, "%s on the way to other members; `millstream cluster health` shows how far that is\n",
			count(int64(moving), "partition"))
		return nil
	})
}

package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

func executeFlag() urfave.Flag {
	return &urfave.BoolFlag{Name: "execute", Usage: "apply the change; without this it is a dry run", DisableDefaultText: true}
}

func (s *shell) recoverCommand() *urfave.Command {
	return &urfave.Command{
		Name: "recover", Usage: "form a new cluster from the stopped survivors of one that has permanently lost its majority",
		Description: "Each partition continues with its most advanced replica. Records that only the lost nodes had are lost,\n" +
			"and those nodes cannot rejoin.",
		Flags: []urfave.Flag{
			&urfave.StringSliceFlag{Name: "data", Usage: "data directory `DIR` of a survivor; repeat it for each"}, executeFlag(),
		},
		Action: s.recoverCluster,
	}
}

func (s *shell) recoverCluster(c *urfave.Context) error {
	dirs := append(c.StringSlice("data"), c.Args().Slice()...)
	if len(dirs) == 0 {
		return usage("recover takes the data directories of the survivors").hint("millstream recover --data /var/lib/millstream")
	}
	r, err := cluster.Recover(c.Context, dirs, c.Bool("execute"))
	if err != nil {
		return refused("the cluster was not recovered", err)
	}
	l, empty := listing{columns: []string{"partition", "node", "end", "note"}}, 0
	for _, p := range r.Partitions {
		end, note := fmt.Sprint(p.End), "-"
		if p.Damaged {
			end, note = "-", "damaged: it will take no writes"
		}
		if p.Empty {
			note, empty = "no replica is left: it begins empty", empty+1
		}
		l.rows = append(l.rows, []string{fmt.Sprintf("%s/%d", p.Topic, p.Partition), fmt.Sprint(p.Member), end, note})
	}
	if err := s.show("table", l); err != nil {
		return err
	}
	for _, t := range r.Aborted {
		fmt.Fprintf(s.Stdout, "aborted the transaction of producer %d in %s/%d from offset %d on: its coordinator does not know it\n",
			t.Producer, printable(t.Topic), t.Partition, t.From)
	}
	for _, o := range r.Rewound {
		s.sayRewound(o.Group, client.TopicPartition{Topic: o.Topic, Partition: o.Partition}, o.From, o.To)
	}
	if r.ClusterID == "" {
		fmt.Fprintf(s.Stdout, "would continue with %s and remove %s; records after these ends are lost, and %s completely\n",
			nodeList(r.Members), nodeList(r.Removed), count(int64(empty), "partition"))
		s.notef("nothing has changed; --execute does it")
		return nil
	}
	fmt.Fprintf(s.Stdout, "recovered as cluster %s: start %s, then add nodes with empty data directories\n", r.ClusterID, nodeList(r.Members))
	return nil
}

func nodeList(ids []record.MemberID) string {
	switch len(ids) {
	case 0:
		return "no node"
	case 1:
		return fmt.Sprintf("node %d", ids[0])
	}
	return "nodes " + strings.Trim(fmt.Sprint(ids), "[]")
}

func (s *shell) sayRewound(group string, p client.TopicPartition, from, to record.Offset) {
	fmt.Fprintf(s.Stdout, "moved group %s in %s/%d back from offset %d to %d\n", printable(group), printable(p.Topic), p.Partition, from, to)
}

func (s *shell) topicRecoverCommand() *urfave.Command {
	return &urfave.Command{
		Name: "recover", Usage: "continue with the best replica of a partition that has permanently lost its majority", ArgsUsage: "TOPIC/N",
		Description: "Records that only other replicas had are lost. Stop the topic's writers first: its groups are moved back to its end.",
		Flags:       []urfave.Flag{executeFlag(), addrFlag(), timeoutFlag()},
		Action:      s.topicRecover,
	}
}

func (s *shell) topicRecover(c *urfave.Context) error {
	topic, n, ok := partitionNamed(c.Args().First())
	if c.NArg() != 1 || !ok {
		return usage("%s takes TOPIC/N", c.Command.HelpName).hint("`millstream cluster health` names partitions without a leader")
	}
	p, name := client.TopicPartition{Topic: topic, Partition: record.Partition(n)}, fmt.Sprintf("%s/%d", printable(topic), n)
	var r client.RecoveredPartition
	err := s.member(c, func(ctx context.Context, cl *client.Client) (err error) {
		if r, err = cl.RecoverPartition(ctx, p, c.Bool("execute")); err != nil {
			return refused(name+" was not recovered", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	with := fmt.Sprintf("with the replica on node %d, which ends before offset %d", r.Member, r.End)
	if r.Empty {
		with = fmt.Sprintf("empty on node %d, since no replica is left", r.Member)
	} else if r.Damaged {
		with = fmt.Sprintf("with the damaged replica on node %d", r.Member)
	}
	if !c.Bool("execute") {
		fmt.Fprintf(s.Stdout, "%s would continue %s; what only %s had is lost\n", name, with, nodeList(r.Dropped))
		s.notef("nothing has changed; --execute does it")
		return nil
	}
	fmt.Fprintf(s.Stdout, "%s goes on %s\n", name, with)
	if r.Damaged {
		return nil
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error { return s.reconcile(ctx, cl, p, r.End) })
}

// reconcile adjusts committed offsets and open transactions to a partition that has lost the end of its log.
func (s *shell) reconcile(ctx context.Context, cl *client.Client, p client.TopicPartition, end record.Offset) error {
	unfinished := func(what string, err error) error {
		f := refused("the partition is recovered, but "+what, err)
		f.code = exitPartial
		return f.hint("recover the other partitions without a leader; then look at `millstream group lag` and `millstream txn ls`")
	}
	groups, err := cl.Groups(ctx)
	if err != nil {
		return unfinished("its groups were not looked at", err)
	}
	var ahead []string
	for _, g := range groups {
		offsets, err := cl.GroupOffsets(ctx, g.Name, p)
		if err != nil {
			return unfinished("its groups were not looked at", err)
		}
		for _, o := range slices.DeleteFunc(offsets, func(o client.GroupOffset) bool { return o.Offset <= end }) {
			back := client.GroupOffset{TopicPartition: p, Offset: end, LeaderEpoch: record.NoEpoch, Metadata: o.Metadata}
			if o.OfTask || cl.SetGroupOffsets(ctx, g.Name, back) != nil {
				ahead = append(ahead, printable(g.Name))
				continue
			}
			s.sayRewound(g.Name, p, o.Offset, end)
		}
	}
	hanging, err := cl.HangingTransactions(ctx, p.Topic)
	for _, t := range hanging {
		if t.TopicPartition == p && err == nil {
			if err = cl.AbortInPartition(ctx, t); err == nil {
				fmt.Fprintf(s.Stdout, "aborted the transaction of producer %d from offset %d on: its coordinator does not know it\n",
					t.Producer, t.First)
			}
		}
	}
	if len(ahead) > 0 {
		return fail(exitPartial, "the partition is recovered, but these are ahead of its end: "+strings.Join(ahead, ", ")).
			because("the offsets of a group with consumers, and those of an application, cannot be moved").
			hint("stop them, then `millstream group reset` to offset %d, or `millstream app reset`", end)
	}
	if err != nil {
		return unfinished("its open transactions were not looked at", err)
	}
	return nil
}

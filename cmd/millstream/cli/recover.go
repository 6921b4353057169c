package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	lostMarkers = "a tombstone or transaction marker that is given up loses its effect: check the records before it"
	lossesKept  = "`millstream cluster losses` lists what is given up, and health warns until you acknowledge it"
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
			&urfave.BoolFlag{Name: "older-copy", Usage: "the directories are an older copy or a snapshot", DisableDefaultText: true},
		},
		Action: s.recoverCluster,
	}
}

func (s *shell) recoverCluster(c *urfave.Context) error {
	dirs := append(c.StringSlice("data"), c.Args().Slice()...)
	if len(dirs) == 0 {
		return usage("recover takes the data directories of the survivors").hint("millstream recover --data /var/lib/millstream")
	}
	run := cluster.Recover
	if c.Bool("older-copy") {
		run = cluster.RecoverOlderCopy
	}
	r, err := run(c.Context, dirs, c.Bool("execute"))
	if err != nil {
		return refused("the cluster was not recovered", err)
	}
	l, empty := listing{columns: []string{"partition", "node", "end", "note"}}, 0
	for _, p := range r.Partitions {
		end, note := fmt.Sprint(p.End), "-"
		if p.Damaged {
			end, note = "-", "damaged: it will take no writes"
		}
		if p.GivenUp != "" {
			note = "damaged on all survivors, and given up: " + p.GivenUp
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
	for _, folder := range r.SetAside {
		fmt.Fprintf(s.Stdout, "set aside what was given up in %s\n", folder)
	}
	if slices.ContainsFunc(r.Partitions, func(p cluster.RecoveredPartition) bool { return !p.Empty }) {
		fmt.Fprintln(s.Stdout, lostMarkers)
	}
	if r.ClusterID == "" {
		fmt.Fprintf(s.Stdout, "would continue with %s and remove %s; records after these ends are lost, and %s completely\n",
			nodeList(r.Members), nodeList(r.Removed), count(int64(empty), "partition"))
		s.notef("nothing has changed; --execute does it")
		return nil
	}
	next := ", then add nodes with empty data directories"
	if c.Bool("older-copy") && len(r.Removed) == 0 {
		next = ""
	}
	fmt.Fprintf(s.Stdout, "recovered as cluster %s: start %s%s\n", r.ClusterID, nodeList(r.Members), next)
	s.notef(lossesKept)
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
		Name: "recover", Usage: "continue a partition that has permanently lost its majority, or is damaged everywhere", ArgsUsage: "TOPIC/N",
		Description: "It continues with its best replica. The others, and batches that no replica has intact, are set aside on disk.\n" +
			"Stop the topic's writers first: its groups are moved back to its end.",
		Flags:  []urfave.Flag{executeFlag(), addrFlag(), timeoutFlag()},
		Action: s.topicRecover,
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
	}
	if !c.Bool("execute") {
		fmt.Fprintf(s.Stdout, "%s would continue %s%s\n", name, with, lostWithUnread(r))
		s.sayGivenUp(p, r)
		s.notef("nothing has changed; --execute does it")
		return nil
	}
	fmt.Fprintf(s.Stdout, "%s goes on %s\n", name, with)
	s.sayGivenUp(p, r)
	s.notef(lossesKept)
	return s.member(c, func(ctx context.Context, cl *client.Client) error { return s.reconcile(ctx, cl, p, r) })
}

// lostWithUnread names only the replicas that were not read: the survivor has what the others could supply.
func lostWithUnread(r client.RecoveredPartition) string {
	nodes := r.Unread
	if len(nodes) == 0 && !r.Damaged { // 0.3.0 does not list them
		nodes = r.Dropped
	}
	if len(nodes) == 0 {
		return ""
	}
	return "; what only " + nodeList(nodes) + " had is lost"
}

func (s *shell) sayGivenUp(p client.TopicPartition, r client.RecoveredPartition) {
	folder := fmt.Sprintf("<data>/set-aside/%s-%d", printable(p.Topic), p.Partition)
	if r.Damaged {
		fmt.Fprintf(s.Stdout, "batches that no reachable replica can supply are given up, and kept in %s on node %d: %s\n", folder, r.Member,
			cmp.Or(r.GivenUp, "`millstream doctor` lists their offsets"))
	}
	if len(r.Unread) > 0 {
		fmt.Fprintf(s.Stdout, "away or unusable: %s, which may have what is given up, and offsets from %d on\n", nodeList(r.Unread), r.End)
	}
	if !r.Empty {
		fmt.Fprintln(s.Stdout, lostMarkers)
	}
	if len(r.Dropped) > 0 {
		fmt.Fprintf(s.Stdout, "the dropped replicas are kept in %s on %s, from release 0.4 on\n", folder, nodeList(r.Dropped))
	}
}

// reconcile adjusts committed offsets and open transactions to a partition that has lost the end of its log.
func (s *shell) reconcile(ctx context.Context, cl *client.Client, p client.TopicPartition, r client.RecoveredPartition) error {
	unfinished := func(what string, err error) error {
		f := refused("the partition is recovered, but "+what, err)
		f.code = exitPartial
		return f.hint("recover the other partitions without a leader; then look at `millstream group lag` and `millstream txn ls`")
	}
	end := r.End
	if r.Damaged { // its end is certain only once it runs
		got, err := cl.Offsets(ctx, client.OffsetQuery{Topic: p.Topic, Partition: p.Partition, TimestampMs: client.TimestampLatest})
		if err == nil {
			end, err = got[0].Offset, got[0].Err
		}
		if err != nil {
			return unfinished("it does not respond yet, so its groups were not looked at", err)
		}
		if r.GivenUp != "" { // the node has verified the end; the response may count new records, or a read-only log's extra offset
			end = min(end, r.End)
		}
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
			hint("stop a group, then `millstream group reset` to offset %d; an application continues there by itself, and keeps "+
				"the lost records in its state until `millstream app reset`, or until you drop and create its SQL query", end)
	}
	if err != nil {
		return unfinished("its open transactions were not looked at", err)
	}
	return nil
}

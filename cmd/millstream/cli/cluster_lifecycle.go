package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) clusterDrainCommand() *urfave.Command {
	return &urfave.Command{
		Name: "drain", Usage: "move leaders and tasks off a node, for maintenance; its replicas stay", ArgsUsage: "NODE",
		Description: "The node stays drained across restarts, until `cluster undrain`.",
		Flags:       []urfave.Flag{waitFlag("it leads and runs nothing"), addrFlag(), timeoutFlag()},
		Action:      s.clusterDrain,
	}
}

func (s *shell) clusterUndrainCommand() *urfave.Command {
	return &urfave.Command{
		Name: "undrain", Usage: "give a node leaders and tasks again, or stop its removal", ArgsUsage: "NODE",
		Flags: []urfave.Flag{addrFlag(), timeoutFlag()},
		Action: func(c *urfave.Context) error {
			id, err := s.setState(c, client.MemberActive, "undrained")
			if err == nil {
				fmt.Fprintf(s.Stdout, "node %d is active\n", id)
			}
			return err
		},
	}
}

// setState sets the lifecycle state of the node that the only argument names.
func (s *shell) setState(c *urfave.Context, state, verb string) (record.MemberID, error) {
	id, err := oneNode(c)
	if err != nil {
		return 0, err
	}
	return id, s.member(c, func(ctx context.Context, cl *client.Client) error {
		if _, err := cl.ChangeMember(ctx, client.MemberChange{Member: id, State: state}); err != nil {
			return refused(fmt.Sprintf("node %d was not %s", id, verb), err)
		}
		return nil
	})
}

func (s *shell) clusterDrain(c *urfave.Context) error {
	id, err := s.setState(c, client.MemberDraining, "drained")
	if err != nil {
		return err
	}
	if !c.Bool("wait") {
		fmt.Fprintf(s.Stdout, "node %d is being drained; `millstream cluster health` shows what it still has\n", id)
		return nil
	}
	left, err := s.await(c, drainStallTimeout, func(state client.ClusterState) (progress, error) {
		m, ok := nodeIn(state, id)
		if !ok {
			return progress{}, noSuchNode(id)
		}
		says := fmt.Sprintf("node %d still has %s and %s", id, count(int64(m.Leads), "leader"), count(int64(m.Tasks), "task"))
		return progress{done: m.Leads+m.Tasks == 0 && state.Controller != id && state.Controller != 0, says: says}, nil
	})
	if err == nil && !left.done {
		return fail(exitPartial, left.says).because("a leader needs another replica in sync, a task another node that runs its application " +
			"and has caught up with its state").hint("millstream cluster health; the node goes on handing over")
	}
	if err == nil {
		fmt.Fprintf(s.Stdout, "node %d is drained\n", id)
	}
	return err
}

func leaveFlags() []urfave.Flag {
	return []urfave.Flag{
		&urfave.BoolFlag{Name: "dry-run", Usage: "only show what would move", DisableDefaultText: true}, waitFlag("it is removed"),
		addrFlag(), timeoutFlag(),
	}
}

func (s *shell) clusterRemoveCommand() *urfave.Command {
	return &urfave.Command{
		Name: "remove", Usage: "move everything off a node, dead or alive, and remove it from the cluster for good", ArgsUsage: "NODE",
		Description: "The command is rejected if the other nodes cannot hold all of its replicas. The node shuts down when it is removed.",
		Flags:       leaveFlags(),
		Action: func(c *urfave.Context) error {
			id, err := oneNode(c)
			if err != nil {
				return err
			}
			return s.leave(c, client.MemberChange{Member: id}, "removed")
		},
	}
}

func (s *shell) clusterReplaceCommand() *urfave.Command {
	return &urfave.Command{
		Name: "replace", Usage: "move the replicas and the vote of a node to another one, and then remove it", ArgsUsage: "OLD [NEW]",
		Description: "Without NEW, all other nodes share the replicas. Those that cannot move yet stay, and OLD is removed once they have moved.",
		Flags:       leaveFlags(),
		Action:      s.clusterReplace,
	}
}

func (s *shell) clusterReplace(c *urfave.Context) error {
	if c.NArg() < 1 || c.NArg() > 2 {
		return usage("%s takes the number of a node, and optionally that of another", c.Command.HelpName).hint("millstream cluster ls")
	}
	old, err := parseNodeID(c.Args().First())
	if err != nil {
		return err
	}
	to, err := parseNodeID(c.Args().Get(1))
	if err != nil {
		return err
	}
	return s.leave(c, client.MemberChange{Member: old, Successor: to, Replace: true}, "replaced")
}

func (s *shell) leave(c *urfave.Context, change client.MemberChange, verb string) error {
	change.State, change.DryRun = client.MemberLeaving, c.Bool("dry-run")
	id := change.Member
	var plan client.MemberPlan
	var removes bool
	err := s.member(c, func(ctx context.Context, cl *client.Client) (err error) {
		plan, removes, err = startRemoval(ctx, cl, change, verb)
		return err
	})
	if err != nil {
		return err
	}
	for _, m := range plan.Blocked[:min(len(plan.Blocked), maxMovesInNote)] {
		s.notef("%s/%d cannot move: %s", printable(m.Topic), m.Partition, printable(m.Waits))
	}
	moves := count(int64(plan.Total), "partition") + inBrackets(plan.Bytes)
	switch {
	case change.DryRun:
		if err := s.showMoves(plan.Moves, plan.Total); err != nil {
			return err
		}
		fmt.Fprintf(s.Stdout, "would move %s to other nodes, and remove node %d\n", moves, id)
		return nil
	case !removes:
		s.notef("the cluster is being upgraded, so only the replicas move; afterwards: millstream cluster remove %d", id)
	}
	if !c.Bool("wait") {
		fmt.Fprintf(s.Stdout, "%s on the way to other nodes; `millstream cluster balance status` shows the progress\n", moves)
		return nil
	}
	return s.awaitLeaving(c, id, removes)
}

// startRemoval starts the removal and reports whether the node will eventually be removed: release 0.2.0 only moves its replicas.
func startRemoval(
	ctx context.Context, cl *client.Client, change client.MemberChange, verb string,
) (plan client.MemberPlan, removes bool, err error) {
	before, err := cl.ClusterState(ctx)
	if err != nil {
		return plan, false, refused("the cluster's state could not be read", err)
	}
	m, known := nodeIn(before, change.Member)
	if len(before.Checks) == 0 && change.Replace && !change.DryRun {
		plan.Total, err = m.Replicas, cl.ReplaceMember(ctx, change.Member, change.Successor)
	} else {
		plan, err = cl.ChangeMember(ctx, change)
	}
	if err != nil {
		f := refused(fmt.Sprintf("node %d was not %s", change.Member, verb), err)
		if known && change.Successor == 0 && fault.CodeOf(err) == fault.InvalidReplicaAssignment {
			f.code = exitConflict
		}
		return plan, false, f
	}
	after, err := cl.ClusterState(ctx)
	m, stays := nodeIn(after, change.Member)
	return plan, err != nil || !stays || m.State == client.MemberLeaving, nil // a node that does not respond may be the one that has left
}

func (s *shell) awaitLeaving(c *urfave.Context, id record.MemberID, removes bool) error {
	left, err := s.awaitWith(c, stallTimeout, func(ctx context.Context, cl *client.Client, state client.ClusterState) (progress, error) {
		m, stays := nodeIn(state, id)
		switch {
		case !stays || !removes && m.Replicas == 0:
			return progress{done: true}, nil
		case removes && m.State != client.MemberLeaving:
			return progress{}, fail(exitConflict, fmt.Sprintf("node %d is %s again", id, m.State)).because("it has been undrained")
		}
		says := fmt.Sprintf("node %d still has %s and %s", id, count(int64(m.Replicas), "replica"), count(int64(m.Tasks), "task"))
		if status, err := cl.Balancer(ctx); err == nil { // otherwise only the counts are shown
			says += movesOff(status, id)
		}
		return progress{says: says}, nil
	})
	switch {
	case err != nil:
		return err
	case !left.done:
		return fail(exitPartial, left.says).because("nothing has changed for %s", stallTimeout).
			hint("millstream cluster balance status; the removal continues")
	case removes:
		fmt.Fprintf(s.Stdout, "node %d is removed\n", id)
	default:
		fmt.Fprintf(s.Stdout, "node %d keeps nothing\n", id)
	}
	return nil
}

// movesOff describes the first moves that take replicas off a node, after a semicolon.
func movesOff(status client.BalancerStatus, id record.MemberID) string {
	var first []string
	for _, m := range slices.Concat(status.Moving, status.Blocked) {
		if slices.Contains(m.From, id) && len(first) < 3 {
			first = append(first, fmt.Sprintf("; %s/%d: %s", printable(m.Topic), m.Partition, progressOf(m)))
		}
	}
	return strings.Join(first, "")
}

// inBrackets formats a size in parentheses for the end of a phrase. It returns "" for a small size.
func inBrackets(bytes int64) string {
	if bytes == 0 {
		return ""
	}
	return " (" + volume(bytes) + ")"
}

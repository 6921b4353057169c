package cli

import (
	"context"
	"fmt"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

func (s *shell) groupDeleteCommand() *urfave.Command {
	return &urfave.Command{
		Name: "delete", Usage: "remove groups and their committed offsets, or queues", ArgsUsage: "NAME...",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "yes", Usage: "do not ask; needed without a terminal"},
			&urfave.BoolFlag{Name: "dry-run", Usage: "only say what would go"},
			queueOfFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.groupDelete,
	}
}

func (s *shell) groupDelete(c *urfave.Context) error {
	names := c.Args().Slice()
	if len(names) == 0 {
		return usage("group delete takes at least one NAME").hint("millstream group delete --help")
	}
	dry := c.Bool("dry-run")
	ask := !c.Bool("yes") && !dry
	if ask && !isTerminal(s.Stdin) {
		return usage("there is no terminal to ask on").because("deleting a group cannot be undone").
			hint("--yes to do it, --dry-run to see what would go")
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		all := make([]deletion, len(names))
		for i, name := range names { // nothing is deleted unless every name is known, and every group empty
			var err error
			if all[i], err = s.deletionOf(ctx, c, cl, name); err != nil {
				return err
			}
		}
		for _, d := range all {
			if dry {
				fmt.Fprintf(s.Stdout, "would delete %s with %s\n", d.what, d.with)
				continue
			}
			if ask && !s.confirm(fmt.Sprintf("delete %s with %s?", d.what, d.with)) {
				return fail(exitFailure, d.quoted+" was kept")
			}
			if err := d.do(); err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "deleted %s\n", d.what)
		}
		return nil
	})
}

// deletion is a group or a queue that is about to go: its name for results and for failures, and what goes with it.
type deletion struct {
	what, quoted, with string
	do                 func() error
}

func (s *shell) deletionOf(ctx context.Context, c *urfave.Context, cl *client.Client, name string) (deletion, error) {
	q, err := s.queueMeant(ctx, c, cl, name)
	if err != nil {
		return deletion{}, err
	}
	if q != nil {
		d, err := queueOf(ctx, q, 0)
		return deletion{
			what: fmt.Sprintf("queue %s of topic %s", printable(name), d.Topic), quoted: queueText(q.Name()),
			with: fmt.Sprintf("%s waiting and %d out", count(d.Waiting, "record"), d.Out),
			do: func() error {
				if err := q.Delete(ctx); err != nil {
					return queueRefused(q.Name(), "was not deleted", err)
				}
				return nil
			},
		}, err
	}
	g, err := idleGroup(ctx, cl, name, "deleted")
	if err != nil {
		return deletion{}, err
	}
	with, err := contentsOf(ctx, cl, g)
	return deletion{
		what: "group " + printable(name), quoted: fmt.Sprintf("group %q", name), with: with,
		do: func() error {
			if err := cl.DeleteGroup(ctx, name); err != nil {
				return groupRefused(fmt.Sprintf("group %q was not deleted", name), err)
			}
			return nil
		},
	}, err
}

// contentsOf says what is deleted with a group, or why its offsets must stay.
func contentsOf(ctx context.Context, cl *client.Client, g client.GroupDescription) (string, error) {
	if g.Kind == client.GroupShare {
		return shareContents(ctx, cl, g)
	}
	committed, err := committedOf(ctx, cl, g.Name, g.Kind)
	if err == nil {
		err = checkNoState(ctx, cl, g.Name, "deleted", committed)
	}
	return count(int64(len(committed)), "committed offset"), err
}

// idleGroup returns a group that nobody is in, or the failure that says who is.
func idleGroup(ctx context.Context, cl *client.Client, name, done string) (client.GroupDescription, error) {
	g, err := groupOf(ctx, cl, name)
	if err == nil && len(g.Members) > 0 && g.Protocol != broker.HostedProtocol {
		m := g.Members[0]
		err = fail(exitConflict, fmt.Sprintf("group %q was not %s", name, done)).
			because("it is %s with %s, as client %q on %s", g.State, count(int64(len(g.Members)), "member"),
				m.ClientID, m.ClientHost).
			hint("stop its members first; `millstream group describe %s`", name)
	}
	return g, err
}

// committedOf reads all that a group has committed, or the start offsets of a share group, by partition.
func committedOf(ctx context.Context, cl *client.Client, name, kind string) (map[client.TopicPartition]client.GroupOffset, error) {
	read := cl.GroupOffsets
	if kind == client.GroupShare {
		read = cl.StartOffsets
	}
	all, err := read(ctx, name)
	if err != nil {
		return nil, refused(fmt.Sprintf("the offsets of group %q could not be read", name), err)
	}
	out := make(map[client.TopicPartition]client.GroupOffset, len(all))
	for _, o := range all {
		out[o.TopicPartition] = o
	}
	return out, nil
}

// groupRefused is refused with what is special about groups.
func groupRefused(what string, err error) *failure {
	f := refused(what, err)
	switch fault.CodeOf(err) {
	case fault.NonEmptyGroup, fault.UnknownMember, fault.RebalanceInProgress:
		f.hint("stop its members first")
	case fault.IllegalGeneration:
		f.because("its offsets belong to the tasks of an application, which go on where they are")
	}
	return f
}

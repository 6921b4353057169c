package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
)

func (s *shell) clusterOKToShrinkCommand() *urfave.Command {
	return &urfave.Command{
		Name: "ok-to-shrink", Usage: "check that all nodes but those at some addresses are removed, before their machines are deleted",
		Description: "The exit code is 0 if they are, and 1 if they are not. A node that is down counts until it is removed.",
		Flags: []urfave.Flag{
			&urfave.StringFlag{Name: "keep", Usage: "link `ADDRESSES` of the nodes that stay, with commas, as cluster ls shows them"},
			addrFlag(), timeoutFlag(),
		},
		Action: s.clusterOKToShrink,
	}
}

func (s *shell) clusterOKToShrink(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	keep := commaList(c.String("keep"))
	if len(keep) == 0 {
		return usage("%s needs the nodes that stay", c.Command.HelpName).hint("--keep a:7080,b:7080,c:7080")
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		state, err := cl.ClusterState(ctx)
		if err != nil {
			return refused("the nodes could not be listed", err)
		}
		if err := checkShrink(state, keep); err != nil {
			return err
		}
		fmt.Fprintln(s.Stdout, "the cluster has no node at another address")
		return nil
	})
}

// checkShrink fails unless every node of the cluster has one of the link addresses.
func checkShrink(state client.ClusterState, keep []string) error {
	const what = "the cluster must not shrink now"
	var others, commands []string
	for _, m := range state.Members {
		if !slices.Contains(keep, m.Link) {
			others = append(others, fmt.Sprintf("node %d at %s", m.ID, printable(orDash(m.Link))))
			commands = append(commands, fmt.Sprintf("millstream cluster remove %d --wait", m.ID))
		}
	}
	switch {
	case len(others) > 0:
		return fail(exitFailure, what).because("it has not removed %s", strings.Join(others, ", ")).hint("%s", strings.Join(commands, "; "))
	case state.ControllerErr != nil:
		return fail(exitFailure, what).because("node %d reaches no controller, so it may not know all nodes", state.Member).
			hint("millstream cluster health")
	}
	return nil
}

package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
)

func (s *shell) clusterLossesCommand() *urfave.Command {
	return &urfave.Command{
		Name: "losses", Usage: "list what recoveries and restores have given up, and acknowledge it",
		Flags: []urfave.Flag{
			&urfave.StringSliceFlag{Name: "acknowledge", Usage: "end the health warning of the loss `NUMBER`, or of all; repeat it for more"},
			outputFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.clusterLosses,
	}
}

func (s *shell) clusterLosses(c *urfave.Context) error {
	form, named := c.String("output"), c.StringSlice("acknowledge")
	if err := cmp.Or(noArguments(c), checkOutput(form)); err != nil {
		return err
	}
	for _, name := range named {
		if _, err := strconv.ParseUint(name, 10, 64); err != nil && name != "all" {
			return usage("--acknowledge takes the number of a loss, or all").hint("millstream cluster losses lists them")
		}
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		losses, err := cl.ReviewLosses(ctx)
		if err != nil {
			return refused("the losses could not be listed", err)
		}
		numbers, err := lossNumbers(losses, named)
		if err != nil {
			return err
		}
		if len(numbers) > 0 {
			if losses, err = cl.ReviewLosses(ctx, numbers...); err != nil {
				return refused("the losses were not acknowledged", err)
			}
		}
		return s.showLosses(form, losses)
	})
}

// lossNumbers resolves the values of --acknowledge.
func lossNumbers(losses []client.Loss, named []string) (numbers []uint64, _ error) {
	known := map[string]bool{"all": true}
	for _, l := range losses {
		name := fmt.Sprint(l.Number)
		known[name] = true
		if slices.Contains(named, name) || slices.Contains(named, "all") {
			numbers = append(numbers, l.Number)
		}
	}
	for _, name := range named {
		if !known[name] {
			return nil, fail(exitNotFound, "there is no loss "+name).hint("millstream cluster losses lists them")
		}
	}
	return numbers, nil
}

func (s *shell) showLosses(form string, losses []client.Loss) error {
	if form != "table" {
		all := listing{value: append([]client.Loss{}, losses...)}
		for _, l := range losses {
			all.names = append(all.names, fmt.Sprint(l.Number))
		}
		return s.show(form, all)
	}
	if len(losses) == 0 {
		fmt.Fprintln(s.Stdout, "no loss is recorded")
	}
	for _, l := range losses {
		where, next := l.Topic, l.Consequence
		if l.Partition >= 0 {
			where += fmt.Sprint("/", l.Partition)
		}
		if l.Acknowledged {
			next = "acknowledged"
		} else if l.Number == 0 {
			next += "; it can be acknowledged when the upgrade is finished"
		}
		what := fmt.Sprintf("%s: offsets %s (%s, %s)", where, l.Offsets, l.Cause, l.Time.Format(time.RFC3339))
		fmt.Fprintf(s.Stdout, "%-6d %s\n       %s\n", l.Number, printable(what), printable(next))
	}
	return nil
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

func (s *shell) groupCommand() *urfave.Command {
	return &urfave.Command{
		Name: "group", Usage: "list, describe, measure, reset, configure and delete consumer groups, share groups and queues",
		Subcommands: []*urfave.Command{
			s.groupListCommand(), s.groupDescribeCommand(), s.groupLagCommand(), s.groupResetCommand(),
			s.groupDeleteCommand(), s.groupConfigCommand(),
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

// groupRow is one group or queue of `group ls`. Only a queue or a share group has topics, and records that wait and are out.
type groupRow struct {
	Name  string `json:"name"`
	State string `json:"state"`
	Type  string `json:"type"`
	Kind  string `json:"kind"` // classic, consumer, share or queue

	Topic   string `json:"topic,omitempty"`
	Waiting *int64 `json:"waiting,omitempty"`
	Out     *int64 `json:"out,omitempty"`
}

func (s *shell) groupListCommand() *urfave.Command {
	return &urfave.Command{
		Name: "ls", Usage: "list groups, then queues",
		Flags: []urfave.Flag{
			&urfave.StringSliceFlag{Name: "state", Usage: "only groups in `STATE`: stable, empty, …; may be repeated"},
			&urfave.StringSliceFlag{Name: "kind", Usage: "only groups of `KIND`: classic, consumer, share or queue; may be repeated"},
			outputFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.groupList,
	}
}

func (s *shell) groupList(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	if err := checkOutput(c.String("output")); err != nil {
		return err
	}
	kinds := c.StringSlice("kind")
	for _, kind := range kinds {
		if !slices.Contains([]string{client.GroupClassic, client.GroupConsumer, client.GroupShare, queueType}, kind) {
			return usage("--kind %q is unknown", kind).hint("classic, consumer, share or queue")
		}
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		groups, err := cl.Groups(ctx)
		if err != nil {
			return refused("the groups could not be listed", err)
		}
		rows := []groupRow{} // an empty list is [] in JSON
		for _, g := range groups {
			rows = append(rows, groupRow{Name: g.Name, State: g.State, Type: g.ProtocolType, Kind: g.Kind})
		}
		form, only := c.String("output"), c.StringSlice("state")
		queues, unlisted := queueRows(ctx, cl, form != "name" || len(only) > 0)
		queues = mergeShareQueues(ctx, cl, rows, queues)
		rows = slices.DeleteFunc(append(rows, queues...), func(r groupRow) bool {
			return len(kinds) > 0 && !slices.Contains(kinds, r.Kind) ||
				len(only) > 0 && !slices.ContainsFunc(only, func(state string) bool { return strings.EqualFold(state, r.State) })
		})
		if err := s.show(form, groupListing(rows)); err != nil || unlisted == nil {
			return err
		}
		f := refused("the queues could not be listed", unlisted)
		f.code = exitPartial
		return f
	})
}

// groupListing has the columns of queues only where there is one.
func groupListing(rows []groupRow) listing {
	l := listing{columns: []string{"name", "state", "type"}, value: rows}
	if slices.ContainsFunc(rows, func(r groupRow) bool { return r.Topic != "" }) {
		l.columns = append(l.columns, "topic", "waiting", "out")
	}
	for _, r := range rows {
		cells := []string{r.Name, r.State, typeText(r.Kind, r.Type), orDash(r.Topic), "-", "-"}
		if r.Waiting != nil {
			cells[4], cells[5] = known(*r.Waiting), known(*r.Out)
		}
		l.names, l.rows = append(l.names, r.Name), append(l.rows, cells[:len(l.columns)])
	}
	return l
}

// typeText names the type of a group as Kafka's tools do. For a classic group of other members than Kafka consumers, the protocol
// type says more.
func typeText(kind, protocolType string) string {
	if kind == client.GroupClassic && protocolType != "consumer" {
		return orDash(protocolType)
	}
	return kind
}

func orDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// groupOf returns one group, or the failure that there is none.
func groupOf(ctx context.Context, cl *client.Client, name string) (client.GroupDescription, error) {
	g, err := cl.DescribeGroup(ctx, name)
	switch {
	case errors.Is(err, fault.GroupIDNotFound):
		return g, noSuchGroup(name)
	case err != nil:
		return g, refused(fmt.Sprintf("group %q could not be looked up", name), err)
	}
	return g, nil
}

func noSuchGroup(name string) *failure {
	return fail(exitNotFound, fmt.Sprintf("there is no group %q", name)).hint("`millstream group ls`")
}

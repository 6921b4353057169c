package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// How many moves of a list are shown.
const (
	maxMovesInNote  = 5  // in notes
	maxMovesInTable = 20 // in a table
)

func (s *shell) clusterBalanceCommand() *urfave.Command {
	flags := func(more ...urfave.Flag) []urfave.Flag { return append(more, addrFlag(), timeoutFlag()) }
	return &urfave.Command{
		Name: "balance", Usage: "show and control the balancer, which repairs, spreads and evens out replicas and leaders",
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
		Subcommands: []*urfave.Command{
			{
				Name: "status", Usage: "show the balancer's settings, and running, planned and blocked moves",
				Flags: flags(outputFlag()), Action: s.balanceStatus,
			},
			{
				Name: "pause", Usage: "start no more moves, except those that empty a node or rebuild a damaged replica", Flags: flags(),
				Action: func(c *urfave.Context) error {
					return s.alterBalancer(c, client.BalancerChange{Mode: client.BalancerPaused}, "the balancer is paused")
				},
			},
			{
				Name: "resume", Usage: "turn it on", Action: s.balanceResume,
				Flags: flags(&urfave.BoolFlag{Name: "dry-run", Usage: "only show what it would move", DisableDefaultText: true}),
			},
			{
				Name: "set", Usage: "change the balancer's settings, for the whole cluster", Action: s.balanceSet,
				Flags: flags(
					&urfave.StringFlag{Name: "move-rate", Usage: "`SIZE` per second that moves may copy from or to a node: 64MiB, or unlimited"},
					&urfave.DurationFlag{
						Name: "replace-after", Usage: "`DURATION` that a node may be away before its replicas are copied to others",
						DefaultText: "unchanged",
					}),
			},
			{
				Name: "unpin", Usage: "return manually placed leaders and replicas to the balancer", ArgsUsage: "TOPIC…", Flags: flags(),
				Action: func(c *urfave.Context) error {
					if c.NArg() == 0 {
						return usage("%s takes one or more topics", c.Command.HelpName).hint("`millstream cluster balance status` lists them")
					}
					return s.changeBalancer(c, client.BalancerChange{Unpin: c.Args().Slice()}, "unpinned "+count(int64(c.NArg()), "topic"))
				},
			},
		},
	}
}

// alterBalancer is changeBalancer for a command without arguments.
func (s *shell) alterBalancer(c *urfave.Context, change client.BalancerChange, done string) error {
	if err := noArguments(c); err != nil {
		return err
	}
	return s.changeBalancer(c, change, done)
}

func (s *shell) changeBalancer(c *urfave.Context, change client.BalancerChange, done string) error {
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if err := cl.AlterBalancer(ctx, change); err != nil {
			return refused("the balancer was not changed", err)
		}
		fmt.Fprintln(s.Stdout, done)
		return nil
	})
}

func (s *shell) balanceSet(c *urfave.Context) error {
	change := client.BalancerChange{ReplaceAfter: c.Duration("replace-after")}
	switch word := c.String("move-rate"); {
	case word == "unlimited":
		change.MoveRate = -1
	case c.IsSet("move-rate"):
		rate, err := humanize.ParseBytes(strings.TrimSuffix(word, "/s"))
		change.MoveRate = int64(rate)
		if err != nil || change.MoveRate <= 0 {
			return usage("--move-rate %q is not a size above 0", word).hint("64MiB, 100MB or unlimited")
		}
	}
	if c.IsSet("replace-after") && change.ReplaceAfter <= 0 {
		return usage("--replace-after %s is not above 0", change.ReplaceAfter).hint("15m; `cluster balance pause` replaces no node at all")
	}
	if change.MoveRate == 0 && change.ReplaceAfter == 0 {
		return usage("%s takes something to change", c.Command.HelpName).hint("--move-rate 64MiB, or --replace-after 30m")
	}
	return s.alterBalancer(c, change, "the balancer's settings are changed")
}

func (s *shell) balanceResume(c *urfave.Context) error {
	if !c.Bool("dry-run") {
		return s.alterBalancer(c, client.BalancerChange{Mode: client.BalancerOn}, "the balancer is on")
	}
	return s.withBalancer(c, func(b client.BalancerStatus) error {
		if err := s.showMoves(b.Planned, b.PlannedTotal); err != nil {
			return err
		}
		fmt.Fprintf(s.Stdout, "the balancer would change %s\n", count(int64(b.PlannedTotal), "partition"))
		return nil
	})
}

func (s *shell) withBalancer(c *urfave.Context, show func(client.BalancerStatus) error) error {
	if err := noArguments(c); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		b, err := cl.Balancer(ctx)
		if err != nil {
			return refused("the balancer's status could not be read", err)
		}
		return show(b)
	})
}

// balancerRow is `cluster balance status`. state is stalled, moving, waiting or even; move_rate is in bytes per second, -1 for no limit.
type balancerRow struct {
	Mode           string    `json:"mode"`
	State          string    `json:"state"`
	MoveRate       int64     `json:"move_rate"`
	ReplaceAfterMs int64     `json:"replace_after_ms"`
	Waiting        string    `json:"waiting"`
	Moving         []moveRow `json:"moving"`
	MovingTotal    int       `json:"moving_total"`
	Planned        []moveRow `json:"planned"`
	PlannedTotal   int       `json:"planned_total"`
	Blocked        []moveRow `json:"blocked"`
	BlockedTotal   int       `json:"blocked_total"`
	Transfers      int       `json:"leader_transfers"`
	Pinned         []string  `json:"pinned"`
}

// moveRow is one move of a balancerRow. done and total count log entries.
type moveRow struct {
	Topic     string            `json:"topic"`
	Partition record.Partition  `json:"partition"`
	From      []record.MemberID `json:"from"`
	To        []record.MemberID `json:"to"`
	Reason    string            `json:"reason"`
	Waits     string            `json:"waits"`
	Bytes     int64             `json:"bytes"`
	Done      uint64            `json:"done"`
	Total     uint64            `json:"total"`
}

func moveRows(moves []client.ReplicaMove) []moveRow {
	rows := []moveRow{}
	for _, m := range moves {
		to := append([]record.MemberID{}, m.To...)
		rows = append(rows, moveRow{m.Topic, m.Partition, m.From, to, m.Reason, m.Waits, m.Bytes, m.Done, m.Total})
	}
	return rows
}

func balancerState(b client.BalancerStatus) string {
	switch {
	case b.BlockedTotal > 0 || slices.ContainsFunc(b.Moving, func(m client.ReplicaMove) bool { return m.Stalled }):
		return "stalled"
	case b.MovingTotal > 0:
		return "moving"
	case b.PlannedTotal+b.Transfers > 0:
		return "waiting"
	}
	return "even"
}

func (s *shell) balanceStatus(c *urfave.Context) error {
	form := c.String("output")
	if err := checkOutput(form); err != nil {
		return err
	}
	return s.withBalancer(c, func(b client.BalancerStatus) error {
		state := balancerState(b)
		if form != "table" {
			return s.show(form, listing{names: []string{state}, value: balancerRow{
				b.Mode, state, b.MoveRate, b.ReplaceAfter.Milliseconds(), b.Waiting, moveRows(b.Moving), b.MovingTotal, moveRows(b.Planned),
				b.PlannedTotal, moveRows(b.Blocked), b.BlockedTotal, b.Transfers, append([]string{}, b.Pinned...),
			}})
		}
		rate := "unlimited"
		if b.MoveRate > 0 {
			rate = humanize.IBytes(uint64(b.MoveRate)) + "/s for each node"
		}
		line := func(name, text string) { fmt.Fprintf(s.Stdout, "%-15s%s\n", name, printable(text)) }
		line("balancer", b.Mode)
		line("state", fmt.Sprintf("%s: %d moving, %d blocked, %d still to move, %s to hand back", state, b.MovingTotal, b.BlockedTotal,
			b.PlannedTotal, count(int64(b.Transfers), "leader")))
		if b.Waiting != "" && state != "even" {
			line("waits", b.Waiting)
		}
		line("move rate", rate)
		line("replace after", b.ReplaceAfter.String())
		if len(b.Pinned) > 0 {
			line("pinned", strings.Join(b.Pinned, ", "))
		}
		return s.showMoves(slices.Concat(b.Blocked, b.Moving, b.Planned), b.BlockedTotal+b.MovingTotal+b.PlannedTotal)
	})
}

// showMoves prints the first moves out of total.
func (s *shell) showMoves(moves []client.ReplicaMove, total int) error {
	if len(moves) == 0 {
		return nil
	}
	nodes := func(ids []record.MemberID) string {
		return orDash(strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ","))
	}
	l := listing{columns: []string{"partition", "from", "to", "size", "why", "progress"}}
	for _, m := range moves[:min(len(moves), maxMovesInTable)] {
		size := "-"
		if m.Bytes > 0 {
			size = volume(m.Bytes)
		}
		name := fmt.Sprintf("%s/%d", m.Topic, m.Partition)
		l.rows = append(l.rows, []string{name, nodes(m.From), nodes(m.To), size, orDash(m.Reason), progressOf(m)})
	}
	if err := s.show("table", l); err != nil {
		return err
	}
	if total > len(l.rows) {
		fmt.Fprintf(s.Stdout, "and %d more\n", total-len(l.rows))
	}
	return nil
}

func progressOf(m client.ReplicaMove) string {
	switch {
	case m.Waits != "":
		return printable(m.Waits)
	case m.Total > 0:
		return fmt.Sprintf("%d%%, %d of %d entries", 100*m.Done/m.Total, m.Done, m.Total)
	}
	return "-"
}

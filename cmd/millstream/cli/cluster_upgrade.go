package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) clusterUpgradeCommand() *urfave.Command {
	flags := func(more ...urfave.Flag) []urfave.Flag { return append(more, addrFlag(), timeoutFlag()) }
	return &urfave.Command{
		Name: "upgrade", Usage: "hold an upgrade open, so that nodes can go back; finish it; show how far it is",
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
		Subcommands: []*urfave.Command{
			{
				Name: "status", Usage: "show the format of each node, the hold, and the features that wait",
				Flags: flags(outputFlag()), Action: s.upgradeStatus,
			},
			{
				Name: "hold", Usage: "write no format that the oldest node's build lacks (0.3.0 at the earliest), until the finish",
				Description: "Run it before the last node has the new build. Nodes of 0.3.0 and earlier do not know the request:\n" +
					"ask a node that is upgraded already, or use --data before a node's first start with the new build.",
				Flags: flags(
					&urfave.StringFlag{Name: "data", Usage: "leave the request in a node's data directory `DIR`, for its next start"},
					&urfave.BoolFlag{Name: "if-older", Usage: "with --data, succeed also in a new or upgraded directory; for an init container"},
					&urfave.BoolFlag{Name: "next", Usage: "the upgrade has not begun: keep the way back to the build that all nodes run"},
				),
				Action: s.upgradeHold,
			},
			{
				Name: "finish", Usage: "end the hold: newer features start, and their first use prevents a downgrade",
				Flags:  flags(&urfave.BoolFlag{Name: "force", Usage: "finish although a node is down; it must come back with the new build"}),
				Action: s.upgradeFinish,
			},
		},
	}
}

// upgradeRow is `cluster upgrade status`. state is held, held-for-next, mixed or finished.
type upgradeRow struct {
	State   string            `json:"state"`
	HeldAt  string            `json:"held_at"`
	Nodes   []nodeFormatRow   `json:"nodes"`
	Behind  []record.MemberID `json:"behind"`
	Waiting []string          `json:"waiting"`
}

// nodeFormatRow is a node, and the newest format that its build knows.
type nodeFormatRow struct {
	ID       record.MemberID `json:"id"`
	Format   string          `json:"format"`
	Presence string          `json:"state"` // as in `cluster ls`
}

// mixed reports whether the upgrade waits for a node.
func (r upgradeRow) mixed() bool { return len(r.Behind) > 0 }

func (r upgradeRow) summary() string {
	switch r.State {
	case "held":
		return "held open at " + r.HeldAt
	case "held-for-next":
		const forNext = "not held: a newer feature may close the way back. The hold at %s is for the next upgrade"
		if r.mixed() {
			return fmt.Sprintf(forNext+". To hold this one while a node is older: millstream cluster upgrade hold", r.HeldAt)
		}
		return fmt.Sprintf(forNext, r.HeldAt)
	case "mixed":
		return "under way; it finishes with the last node"
	}
	return "finished"
}

// readUpgrade asks a node how far the upgrade is.
func readUpgrade(ctx context.Context, cl *client.Client) (upgradeRow, error) {
	state, err := cl.ClusterState(ctx)
	if err != nil {
		return upgradeRow{}, refused("the state of the upgrade could not be read", err)
	}
	return upgradeOf(state)
}

func upgradeOf(state client.ClusterState) (upgradeRow, error) {
	r := upgradeRow{
		State: "finished", HeldAt: state.UpgradeHeldAt,
		Behind: append([]record.MemberID{}, state.UpgradeBehind...), Waiting: append([]string{}, state.UpgradeWaiting...),
	}
	for _, m := range state.Members {
		if m.Format == "" {
			return r, oldNode{fail(exitFailure, fmt.Sprintf("node %d does not know held upgrades", state.Member)).
				because("it runs 0.3.0 or earlier").
				hint("give --addr of a node that is upgraded; before the first one is: millstream cluster upgrade hold --data DIR")}
		}
		r.Nodes = append(r.Nodes, nodeFormatRow{m.ID, m.Format, m.Presence})
	}
	holdsNewestBuild := func(n nodeFormatRow) bool {
		return n.Format == r.HeldAt && !slices.Contains(r.Behind, n.ID) && n.Presence == "here"
	}
	switch {
	case slices.ContainsFunc(r.Nodes, holdsNewestBuild):
		r.State = "held-for-next"
	case r.HeldAt != "":
		r.State = "held"
	case r.mixed():
		r.State = "mixed"
	}
	return r, nil
}

// oldNode is the failure of a request to a node that knows no holds.
type oldNode struct{ *failure }

// Unwrap returns the failure to report.
func (o oldNode) Unwrap() error { return o.failure }

// upgradedNode is member, but goes on to the other addresses if the node that answers first is not upgraded yet.
func (s *shell) upgradedNode(c *urfave.Context, do func(context.Context, *client.Client) error) error {
	err := s.member(c, do)
	if !errors.As(err, new(oldNode)) {
		return err
	}
	w, wayErr := s.wayTo(c.String(grpcDoor.flag), grpcDoor)
	if wayErr != nil {
		return wayErr
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	for _, w.addr = range strings.Split(w.addr, ",") {
		cl, dialErr := dialMember(ctx, w)
		if dialErr != nil {
			continue // it may be restarting with the new build
		}
		err = do(ctx, cl)
		_ = cl.Close() // it has written nothing that is still on its way
		if !errors.As(err, new(oldNode)) {
			break
		}
	}
	return err
}

func (s *shell) upgradeStatus(c *urfave.Context) error {
	form := c.String("output")
	if err := noArguments(c); err != nil {
		return err
	}
	if err := checkOutput(form); err != nil {
		return err
	}
	return s.upgradedNode(c, func(ctx context.Context, cl *client.Client) error {
		r, err := readUpgrade(ctx, cl)
		if err != nil {
			return err
		}
		if form != "table" {
			return s.show(form, listing{names: []string{r.State}, value: r})
		}
		line := func(name, text string) { fmt.Fprintf(s.Stdout, "%-10s%s\n", name, printable(text)) }
		line("upgrade", r.summary())
		for _, n := range r.Nodes {
			if n.Presence != "here" {
				n.Format += ", " + n.Presence
			}
			line(fmt.Sprint("node ", n.ID), n.Format)
		}
		for _, feature := range r.Waiting {
			line("waits", feature)
		}
		if r.State == "held" && len(r.Waiting) == 0 {
			line("waits", "no feature")
		}
		return nil
	})
}

// alterUpgrade takes a step, and passes the states before and after it to report.
func (s *shell) alterUpgrade(
	c *urfave.Context, step func(*client.Client, context.Context) error, what string, report func(before, after upgradeRow),
) error {
	return s.upgradedNode(c, func(ctx context.Context, cl *client.Client) error {
		before, err := readUpgrade(ctx, cl)
		// The step is denied too then, and names the right that it needs, which includes the right to read.
		if f, ok := errors.AsType[*failure](err); err != nil && (!ok || f.code != exitDenied) {
			s.notef("the request was not sent, so nothing was changed")
			return err
		}
		if err := step(cl, ctx); err != nil {
			return refused(what, err)
		}
		after, err := readUpgrade(ctx, cl)
		if err == nil {
			report(before, after)
		}
		return err
	})
}

func (s *shell) upgradeHold(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	if c.IsSet("data") {
		return s.requestHold(c)
	}
	if c.Bool("if-older") {
		return usage("--if-older needs --data").hint("leave it out to ask a running node")
	}
	var now upgradeRow
	err := s.alterUpgrade(c, (*client.Client).HoldUpgrade, "the request to hold has failed", func(_, after upgradeRow) { now = after })
	if err != nil {
		return err
	}
	return s.reportHold(now, c.Bool("next"))
}

// reportHold prints the state after a request to hold, and fails unless the intended upgrade is held.
func (s *shell) reportHold(now upgradeRow, next bool) error {
	switch {
	case now.State == "held-for-next" && next:
		fmt.Fprintf(s.Stdout, "the next upgrade is held open at %s\n", printable(now.HeldAt))
	case now.State == "held-for-next":
		return fail(exitFailure, "the upgrade to this build is not held").
			because("no node runs an earlier build, so the hold is for the next upgrade").
			hint("that hold is stored; if you do not want it: millstream cluster upgrade finish. With --next, this is no error")
	case now.State == "held":
		fmt.Fprintf(s.Stdout, "the upgrade is %s\n", printable(now.summary()))
	default:
		return fail(exitFailure, "the upgrade is not held").
			because("the node shows no hold after the request; another request may have ended it").
			hint("repeat millstream cluster upgrade hold before you restart another node")
	}
	beforeHolds := func(n nodeFormatRow) bool { return strings.Contains(n.Format, "0.2.0") } // or a build between that and 0.3.0
	if slices.ContainsFunc(now.Nodes, beforeHolds) {
		fmt.Fprintln(s.Stdout, noWayBeforeHolds)
	}
	return nil
}

// noWayBeforeHolds is the limit of every hold.
const noWayBeforeHolds = "a hold keeps no way back to a release before 0.3.0"

// requestHold is `cluster upgrade hold --data`.
func (s *shell) requestHold(c *urfave.Context) error {
	dir := c.String("data")
	switch {
	case dir == "":
		return usage("--data is empty").hint("give the directory of the node's setting data")
	case slices.Contains(c.LocalFlagNames(), "addr"):
		return usage("--data and --addr exclude each other").hint("--addr asks a running node; --data leaves a request for its next start")
	case c.Bool("next"):
		return usage("--data and --next exclude each other").hint("ask the running node: millstream cluster upgrade hold --next")
	}
	switch err := cluster.RequestUpgradeHold(dir); {
	case c.Bool("if-older") && (fault.CodeOf(err) == fault.ResourceNotFound || fault.CodeOf(err) == fault.InvalidRequest):
		s.notef("no hold is requested: this start follows no earlier build. See millstream cluster upgrade status")
		return nil
	case err != nil:
		return refused("the request to hold has failed", err)
	}
	fmt.Fprintln(s.Stdout, "the upgrade will be held open from this node's next start with the new build")
	fmt.Fprintln(s.Stdout, noWayBeforeHolds) // the directory does not tell 0.3.0 from earlier releases
	return nil
}

func checkFinish(ctx context.Context, cl *client.Client) error {
	r, err := readUpgrade(ctx, cl)
	if f, ok := errors.AsType[*failure](err); ok && f.code == exitDenied {
		return nil // the finish is denied too, and names the right that it needs
	} else if err != nil {
		return err
	}
	return r.refuseAbsentNodes()
}

// refuseAbsentNodes keeps a hold while an upgraded node is down, since that may be on its way back to the earlier build.
func (r upgradeRow) refuseAbsentNodes() error {
	if r.State != "held" || r.mixed() { // newer features go on waiting for an older node
		return nil
	}
	for _, n := range r.Nodes {
		if n.Presence != "here" {
			return fail(exitFailure, "the upgrade is still held").
				because("node %d may be down, and could not come back with the earlier build once a newer feature is used", n.ID).
				hint("start it with the new build, or give --force")
		}
	}
	return nil
}

func (s *shell) upgradeFinish(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	if !c.Bool("force") {
		if err := s.upgradedNode(c, checkFinish); err != nil {
			return err
		}
	}
	return s.alterUpgrade(c, (*client.Client).FinishUpgrade, "the request to finish has failed", func(before, after upgradeRow) {
		switch {
		case after.mixed() && before.HeldAt == "":
			fmt.Fprintln(s.Stdout, "there is no hold; the upgrade finishes when the last node has the new build")
		case after.mixed():
			fmt.Fprintln(s.Stdout, "the hold has ended; the upgrade finishes when the last node has the new build")
		case len(before.Waiting) > 0:
			fmt.Fprintf(s.Stdout, "the upgrade is finished; now available: %s\n", printable(strings.Join(before.Waiting, "; ")))
		default:
			fmt.Fprintln(s.Stdout, "the upgrade is finished")
		}
	})
}

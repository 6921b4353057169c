package cli

import (
	"context"
	"fmt"
	"strconv"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) clusterCommand() *urfave.Command {
	return &urfave.Command{
		Name: "cluster", Usage: "list and check nodes; drain, replace and remove them; control the balancer, the defaults and upgrades",
		Subcommands: []*urfave.Command{
			s.clusterListCommand(), s.clusterHealthCommand(), s.clusterOKToStopCommand(), s.clusterDrainCommand(), s.clusterUndrainCommand(),
			s.clusterRemoveCommand(), s.clusterOKToShrinkCommand(), s.clusterReplaceCommand(), s.clusterBalanceCommand(),
			s.clusterTransferCommand(), s.clusterConfigCommand(), s.clusterUpgradeCommand(), s.clusterLossesCommand(),
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

// nodeRow is one node of `cluster ls`. State is here, silent, away or unknown. silent_ms is the time since the node was last
// heard from. free is the writable space on its volume in bytes, or -1 if unknown.
type nodeRow struct {
	ID         record.MemberID `json:"id"`
	State      string          `json:"state"`
	SilentMs   int64           `json:"silent_ms"`
	Controller bool            `json:"controller"` // it is the leader of the metadata log
	Kafka      string          `json:"kafka"`
	GRPC       string          `json:"grpc"`
	Link       string          `json:"link"`
	Rack       string          `json:"rack"`
	Free       int64           `json:"free"`
	AheadMs    int64           `json:"clock_ahead_ms"`
	Leads      int             `json:"leads"`
	Replicas   int             `json:"replicas"`
	Lifecycle  string          `json:"lifecycle"` // active, draining or leaving
	Votes      bool            `json:"votes"`     // it is a voter of the metadata log
	Tasks      int             `json:"tasks"`
}

func (s *shell) clusterListCommand() *urfave.Command {
	return &urfave.Command{
		Name: "ls", Usage: "list nodes: their addresses and states, and how many partitions they lead and store",
		Flags:  []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()},
		Action: s.clusterList,
	}
}

func (s *shell) clusterList(c *urfave.Context) error {
	form := c.String("output")
	if err := noArguments(c); err != nil {
		return err
	}
	if err := checkOutput(form); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		state, err := cl.ClusterState(ctx)
		if err != nil {
			return refused("the nodes could not be listed", err)
		}
		state = withHealthChecks(state)
		rows := make([]nodeRow, len(state.Members))
		l := listing{columns: []string{
			"id", "state", "metadata", "kafka", "grpc", "link", "rack", "free", "clock", "leads", "replicas",
		}, value: rows}
		for i, m := range state.Members {
			rows[i] = nodeRow{
				ID: m.ID, State: m.Presence, SilentMs: -1, Controller: m.ID == state.Controller, Kafka: m.Kafka, GRPC: m.GRPC,
				Link: m.Link, Rack: m.Rack, Free: m.FreeBytes, AheadMs: m.ClockAhead.Milliseconds(), Leads: m.Leads, Replicas: m.Replicas,
				Lifecycle: m.State, Votes: m.Votes, Tasks: m.Tasks,
			}
			if m.Silent >= 0 {
				rows[i].SilentMs = m.Silent.Milliseconds()
			}
			l.names = append(l.names, fmt.Sprint(m.ID))
			l.rows = append(l.rows, rows[i].cells())
		}
		if state.ControllerErr != nil {
			s.notef("the cluster has no controller at the moment, so it is unknown which nodes are up")
		}
		return s.show(form, l)
	})
}

func (r nodeRow) cells() []string {
	state, leads, free, clock := r.State, "-", "-", "-"
	if state != "here" && r.SilentMs >= 0 {
		state += " " + (time.Duration(r.SilentMs) * time.Millisecond).Round(time.Second).String()
	}
	if r.Lifecycle != client.MemberActive {
		state += ", " + r.Lifecycle
	}
	if r.Controller {
		leads = "leads"
	} else if r.Votes {
		leads = "votes"
	}
	if r.Free >= 0 {
		free = volume(r.Free)
	}
	if r.SilentMs >= 0 {
		clock = fmt.Sprintf("%+dms", r.AheadMs)
	}
	return []string{
		fmt.Sprint(r.ID), state, leads, orDash(r.Kafka), orDash(r.GRPC), orDash(r.Link), orDash(r.Rack), free, clock,
		strconv.Itoa(r.Leads), strconv.Itoa(r.Replicas),
	}
}

// volume formats a number of bytes as a disk size.
func volume(n int64) string {
	if n >= 10<<30 {
		return fmt.Sprintf("%dGiB", n>>30)
	}
	return fmt.Sprintf("%dMiB", n>>20)
}

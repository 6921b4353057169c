package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/proto/record"
)

// advisoryChecks are warnings that do not change the exit code.
var advisoryChecks = []string{"workers", "connector", "query", "readers", "files", "application", "queue", "stream", "mirror", "origin"}

func (s *shell) clusterHealthCommand() *urfave.Command {
	return &urfave.Command{
		Name: "health", Usage: "check that everything works, and that any one node may fail now",
		Description: "The exit code is 0 (well), 1 (it works, but tolerates fewer failures than usual) or 2 (something is unavailable).\n" +
			"Warnings that leave the cluster itself well, as of connectors, queries and applications, do not change it: read them too.",
		Flags:  []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()},
		Action: s.clusterHealth,
	}
}

func (s *shell) clusterHealth(c *urfave.Context) error {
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
			return refused("the cluster's state could not be read", err)
		}
		return s.showChecks(form, healthOf(state))
	})
}

// healthOf lists the cluster's health checks, failed jobs, and everything that has recently dropped records.
func healthOf(s client.ClusterState) []check {
	e := &examination{}
	for _, k := range withHealthChecks(s).Checks {
		level := health.Level(min(max(k.Level, int(health.Well)), int(health.Bad)))
		found := check{Check: printable(k.Name), State: level.String(), Says: printable(k.Says), Mend: printable(k.Remedy)}
		// It does not affect the cluster's service: its level is that of the cluster, which decides the exit code.
		if slices.Contains(advisoryChecks, k.Name) {
			found.State, found.advisory = checkWarn, true
		}
		e.checks = append(e.checks, found)
	}
	for _, d := range s.Degraded { // the cluster itself is healthy, so the exit code does not change
		if name := printable(d.Name); d.Failed {
			e.add(check{
				Check: "job", State: checkWarn, Says: "job " + name + " has failed, or has failed tasks", Mend: "millstream app describe " + name,
				advisory: true,
			})
		}
		subject := "application " + printable(d.Name) + ": "
		isNamed := slices.ContainsFunc(e.checks, func(c check) bool { return c.Check == "workers" && strings.HasPrefix(c.Says, subject) })
		if d.BlockedActors > 0 && !isNamed {
			e.add(check{
				Check: "actors", State: checkWarn, Says: subject + app.BlockedText(d.BlockedActors), advisory: true,
				Mend: "millstream app describe " + printable(d.Name),
			})
		}
		if !d.Degraded.Any() {
			continue
		}
		has := "has lately dropped"
		if d.Degraded.Warnings > 0 {
			has = "has"
		}
		e.ok("degraded", "%s %s %s %s", d.Kind, printable(d.Name), has, d.Degraded)
	}
	return e.checks
}

// withHealthChecks adds health checks to the state that a node of release 0.2.0 reports, as far as that state allows. Later releases
// include the checks.
func withHealthChecks(s client.ClusterState) client.ClusterState {
	if len(s.Checks) > 0 {
		return s
	}
	o := broker.Overview{
		Cluster: broker.Cluster{Self: s.Member, Controller: s.Controller}, Partitions: s.Partitions, Err: s.ControllerErr, Earlier: true,
		UnderReplicated: s.TroubledTotal - len(s.Troubled),
	}
	for _, m := range s.Members {
		o.Members = append(o.Members, &broker.Member{ID: m.ID, Link: m.Link, Away: m.Away})
		o.States = append(o.States, broker.MemberState{Silent: m.Silent, FreeBytes: m.FreeBytes, Ahead: m.ClockAhead, Replicas: m.Replicas})
	}
	for _, p := range s.Troubled {
		o.Count(broker.PartitionState{
			PartitionName: broker.PartitionName{Topic: p.Topic, Partition: p.Partition}, Leader: p.Leader, Behind: p.Behind, Moving: p.Moving,
			Replicas: p.Replicas,
		})
	}
	s.Members = slices.Clone(s.Members)
	for i := range s.Members {
		s.Members[i].State, s.Members[i].Presence = client.MemberActive, health.Presence(o, i)
	}
	for _, k := range health.Judge(o) {
		s.Checks = append(s.Checks, client.HealthCheck{Name: k.Name, Level: int(k.Level), Says: k.Says, Remedy: k.Remedy})
	}
	return s
}

func (s *shell) clusterOKToStopCommand() *urfave.Command {
	return &urfave.Command{
		Name: "ok-to-stop", Usage: "check that every partition stays writable without a node", ArgsUsage: "NODE",
		Description: "The exit code is 0 if it does, and 1 if it does not.",
		Flags:       []urfave.Flag{waitFlag("it does"), addrFlag(), timeoutFlag()},
		Action:      s.clusterOKToStop,
	}
}

func (s *shell) clusterOKToStop(c *urfave.Context) error {
	id, err := oneNode(c)
	if err != nil {
		return err
	}
	ask := func(state client.ClusterState) (progress, error) {
		m, ok := nodeIn(state, id)
		switch {
		case !ok:
			return progress{}, noSuchNode(id)
		case len(state.Checks) == 0:
			return progress{}, fail(exitFailure, fmt.Sprintf("node %d cannot tell", state.Member)).because("it runs release 0.2.0").
				hint("ask a node that has been upgraded, or wait until `millstream cluster health` is well")
		}
		return progress{done: m.Needed == "", says: printable(m.Needed)}, nil
	}
	patience := noTimeout
	if c.Bool("wait") {
		patience = stallTimeout
	}
	left, err := s.await(c, patience, ask)
	if err != nil {
		return err
	}
	if !left.done {
		return fail(exitFailure, fmt.Sprintf("node %d must not be stopped now", id)).because("%s", left.says).hint("millstream cluster health")
	}
	fmt.Fprintf(s.Stdout, "node %d can be stopped\n", id)
	return nil
}

func nodeIn(s client.ClusterState, id record.MemberID) (client.MemberState, bool) {
	at := slices.IndexFunc(s.Members, func(m client.MemberState) bool { return m.ID == id })
	if at < 0 {
		return client.MemberState{}, false
	}
	return s.Members[at], true
}

func noSuchNode(id record.MemberID) error {
	return fail(exitNotFound, fmt.Sprintf("the cluster has no node %d", id)).hint("millstream cluster ls")
}

// oneNode parses the node ID that is a command's only argument.
func oneNode(c *urfave.Context) (record.MemberID, error) {
	if c.NArg() != 1 || c.Args().First() == "" {
		return 0, usage("%s takes the number of a node", c.Command.HelpName).hint("millstream cluster ls")
	}
	return parseNodeID(c.Args().First())
}

package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
)

// What `cluster health` puts up with.
const (
	mostSkew  = time.Second // of clocks, with the way of the message that tells
	leastFree = 1 << 30
	mostNamed = 5 // partitions in one line
)

func (s *shell) clusterHealthCommand() *urfave.Command {
	return &urfave.Command{
		Name: "health", Usage: "say whether all members are there, and every partition has its leader and its replicas",
		Description: "The exit code is 0 (well), 1 (it works, but less may fail than usual) or 2 (something cannot be used).",
		Flags:       []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()},
		Action:      s.clusterHealth,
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
			return refused("the cluster could not be asked", err)
		}
		return s.showChecks(form, healthOf(state))
	})
}

// healthOf judges what a member tells of its cluster.
func healthOf(s client.ClusterState) []check {
	e := &examination{}
	if s.Controller == 0 || s.ControllerErr != nil {
		e.bad("metadata", "start members until more than half of them are there",
			"no member leads the metadata: topics cannot change, and nobody knows which members are there")
	} else {
		e.ok("metadata", "member %d leads it", s.Controller)
	}
	e.presence(s)
	e.partitions(s)
	for _, d := range s.Degraded { // the cluster itself is well, so the exit code stays
		e.ok("degraded", "%s %s has lately dropped %s", d.Kind, printable(d.Name), d.Degraded)
	}
	return e.checks
}

// presence judges the members.
func (e *examination) presence(s client.ClusterState) {
	before, there := len(e.checks), 0
	var unheard []string
	for _, m := range s.Members {
		switch state := stateOf(s, m); state {
		case "unknown":
			unheard = append(unheard, fmt.Sprintf("member %d", m.ID))
			continue
		case "silent", "away":
			since := ""
			if m.Silent >= 0 {
				since = " for " + m.Silent.Round(time.Second).String()
			}
			if m.Replicas == 0 {
				e.ok("members", "member %d is %s%s, and keeps nothing", m.ID, state, since)
				continue
			}
			e.warn("members", fmt.Sprintf("start it again; if it is gone for good: millstream cluster replace %d", m.ID),
				"member %d is %s%s; it keeps %s", m.ID, state, since, count(int64(m.Replicas), "replica"))
			continue
		}
		there++
		if m.FreeBytes >= 0 && m.FreeBytes < leastFree {
			e.warn("free space", "free space on its volume", "member %d takes %s more, then no writes", m.ID, volume(m.FreeBytes))
		}
		if m.ClockAhead.Abs() > mostSkew {
			e.warn("clock", "timedatectl set-ntp true", "the clock of member %d differs from that of member %d by %s", m.ID, s.Controller,
				m.ClockAhead.Abs().Round(time.Millisecond))
		}
	}
	if len(unheard) > 0 && s.ControllerErr == nil {
		e.warn("members", "look again in a moment", "member %d has not heard of %s since it leads the metadata", s.Controller,
			strings.Join(unheard, ", "))
	}
	if len(e.checks) == before && there == len(s.Members) {
		e.ok("members", "%s, all there", count(int64(there), "member"))
	}
}

// partitions judges who leads them, and who keeps up.
func (e *examination) partitions(s client.ClusterState) {
	var headless, behind, moving []string
	for _, p := range s.Troubled {
		name := fmt.Sprintf("%s/%d", p.Topic, p.Partition)
		if p.Leader == 0 {
			headless = append(headless, name)
		} else if len(p.Behind) > 0 {
			behind = append(behind, name+" (member "+strings.Trim(fmt.Sprint(p.Behind), "[]")+")")
		}
		if p.Moving {
			moving = append(moving, name)
		}
	}
	if len(headless) > 0 {
		e.bad("leaders", "start the members that keep them: millstream cluster ls", "%s without a leader: %s",
			count(int64(len(headless)), "partition"), some(headless))
	} else {
		e.ok("leaders", "%s, each with a leader", count(int64(s.Partitions), "partition"))
	}
	if len(behind) > 0 {
		e.warn("replicas", "they catch up by themselves once their members are there", "%s with replicas that do not keep up: %s",
			count(int64(len(behind)), "partition"), some(behind))
	} else if len(headless) == 0 {
		e.ok("replicas", "all keep up")
	}
	if len(moving) > 0 {
		e.ok("moves", "%s on the way to other members: %s", count(int64(len(moving)), "partition"), some(moving))
	}
	if left := s.TroubledTotal - len(s.Troubled); left > 0 {
		e.warn("more", "", "%s more are not as they should be", count(int64(left), "partition"))
	}
}

// some names the first ones of many.
func some(names []string) string {
	if left := len(names) - mostNamed; left > 0 {
		return strings.Join(names[:mostNamed], ", ") + fmt.Sprintf(" and %d more", left)
	}
	return strings.Join(names, ", ")
}

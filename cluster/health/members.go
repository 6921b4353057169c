package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// The thresholds of the checks.
const (
	maxSkew = time.Second // clock skew, including the latency of the message that reports it
	minFree = 1 << 30
)

// Presence returns the state of the node at an index of Members: "here", "silent", "away" or "unknown".
func Presence(o broker.Overview, at int) string {
	m, is := o.Members[at], o.States[at]
	switch {
	case m.ID == o.Self:
		return "here"
	case o.Err != nil:
		return "unknown" // only the controller receives heartbeats from all nodes
	case m.Away:
		return "away"
	case is.Unanswered || is.Silent >= placement.Quiet:
		return "silent"
	case is.Silent < 0 && m.Link != "" && is.Report == nil:
		return "unknown" // the controller has only just taken over
	}
	return "here"
}

func (j *checker) members() {
	before, there := len(j.checks), 0
	var unheard []record.MemberID
	for i, m := range j.Members {
		switch presence := Presence(j.Overview, i); presence {
		case "unknown":
			unheard = append(unheard, m.ID)
		case "here":
			there++
			j.present(m, j.States[i])
		default:
			j.absent(m, j.States[i], presence)
		}
	}
	if len(unheard) > 0 && j.Err == nil {
		j.say(Warning, "members", "look again in a moment", "node %d has not heard of %s since it leads the metadata", j.Controller,
			nodes(unheard))
	}
	if j.Cut[0] != 0 {
		j.say(Warning, "links", "look at the network between them", "nodes %d and %d do not reach each other", j.Cut[0], j.Cut[1])
	}
	if len(j.checks) == before && there == len(j.Members) {
		j.say(Well, "members", "", "%s, all there", count(there, "node"))
	}
}

func (j *checker) absent(m *broker.Member, is broker.MemberState, presence string) {
	if is.Silent >= time.Second {
		presence += " for " + is.Silent.Round(time.Second).String()
	}
	switch {
	case m.State == broker.Leaving:
		j.say(Warning, "members", "millstream cluster balance status", "node %d is %s and being removed; it still has %s", m.ID, presence,
			count(is.Replicas, "replica"))
	case is.Replicas == 0 && !is.Votes:
		j.say(Well, "members", fmt.Sprintf("if it is gone for good: millstream cluster remove %d", m.ID), "node %d is %s, and keeps nothing",
			m.ID, presence)
	default:
		j.say(Warning, "members", fmt.Sprintf("start it again; if it is gone for good: millstream cluster replace %d", m.ID),
			"node %d is %s; it keeps %s", m.ID, presence, count(is.Replicas, "replica"))
	}
}

func (j *checker) present(m *broker.Member, is broker.MemberState) {
	switch m.State {
	case broker.Draining:
		j.say(Well, "members", fmt.Sprintf("millstream cluster undrain %d", m.ID), "node %d is drained; it still has %s and %s", m.ID,
			count(is.Leads, "leader"), count(is.Tasks, "task"))
	case broker.Leaving:
		j.say(Well, "members", "", "node %d is being removed; it still has %s", m.ID, count(is.Replicas, "replica"))
	}
	if is.FreeBytes >= 0 && is.FreeBytes < minFree {
		j.say(Warning, "free space", "free space on its volume", "node %d takes %dMiB more, then no writes", m.ID, is.FreeBytes>>20)
	}
	if is.Ahead.Abs() > maxSkew {
		j.say(Warning, "clock", "timedatectl set-ntp true", "the clock of node %d differs from that of node %d by %s", m.ID, j.Controller,
			is.Ahead.Abs().Round(time.Millisecond))
	}
	if is.Report != nil {
		j.disk(m, *is.Report)
		j.uploads(m, is.Report.Tiering)
		j.remoteReads(m, *is.Report)
	}
}

func (j *checker) disk(m *broker.Member, r placement.Report) {
	level, remedy := Warning, "start it with an empty data directory at the same address, and it replaces itself"
	if len(j.Members) < 2 {
		level, remedy = Bad, "ask millstream doctor"
	}
	if r.Stalled >= placement.Stall {
		j.say(level, "disk", "look at its disk", "the disk of node %d has not finished a write for %s", m.ID, r.Stalled.Round(time.Second))
	}
	if r.Broken != "" {
		j.say(level, "disk", "look at its disk, and restart it; or else "+remedy, "node %d: %s", m.ID, r.Broken)
	}
	if slices.Contains(r.Damaged, m.Metadata) {
		j.say(Warning, "damage", remedy, "the metadata log of node %d is damaged", m.ID)
	}
}

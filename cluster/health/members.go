package health

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// maxSkew bounds the clock skew, including the latency of the message that reports it.
const maxSkew = time.Second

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

// responds reports whether what is known of the node at an index of Members is current. That holds without a controller too, if the node
// has answered the probe.
func (j *checker) responds(at int) bool {
	presence := Presence(j.Overview, at)
	return presence == "here" || presence == "unknown" && !j.Members[at].Away && !j.States[at].Unanswered
}

// reports yields the reports of the nodes that respond, by ascending id.
func (j *checker) reports() iter.Seq2[record.MemberID, *placement.Report] {
	return func(yield func(record.MemberID, *placement.Report) bool) {
		for i, m := range j.Members {
			if r := j.States[i].Report; r != nil && j.responds(i) && !yield(m.ID, r) {
				return
			}
		}
	}
}

func (j *checker) members() {
	before, there := len(j.checks), 0
	var unheard []record.MemberID
	for i, m := range j.Members {
		switch presence := Presence(j.Overview, i); presence {
		case "unknown":
			unheard = append(unheard, m.ID)
			if r := j.States[i].Report; r != nil && j.responds(i) { // its disk may be why there is no controller
				j.disk(m, *r)
			}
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
	j.space()
	j.clients()
	j.certificates()
	if j.Cut[0] != 0 {
		c := j.say(Warning, "links", "look at the network between them", "nodes %d and %d do not reach each other", j.Cut[0], j.Cut[1])
		j.explains(c, j.Cut[:]...)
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
		c := j.say(Warning, "members", "millstream cluster balance status", "node %d is %s and being removed; it still has %s", m.ID,
			presence, count(is.Replicas, "replica"))
		j.explains(c, m.ID).ifLeaderless = leaderlessRemedy
	case is.Replicas == 0 && !is.Votes:
		j.say(Well, "members", fmt.Sprintf("if it is gone for good: millstream cluster remove %d", m.ID), "node %d is %s, and keeps nothing",
			m.ID, presence)
	default:
		const restart = "start it again; if it is gone for good: "
		replace := fmt.Sprintf("millstream cluster replace %d", m.ID)
		c := j.say(Warning, "members", restart+replace, "node %d is %s; it keeps %s", m.ID, presence, count(is.Replicas, "replica"))
		j.explains(c, m.ID).ifLeaderless = restart + "millstream topic recover TOPIC/N, and then " + replace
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
	if is.Ahead.Abs() > maxSkew {
		j.say(Warning, "clock", "timedatectl set-ntp true", "the clock of node %d differs from that of node %d by %s", m.ID, j.Controller,
			is.Ahead.Abs().Round(time.Millisecond))
	}
	if is.Report != nil {
		j.disk(m, *is.Report)
	}
	if is.Report != nil && is.Report.Stopping {
		j.explains(j.say(Warning, "members", "start it again when it has stopped", "node %d is stopping", m.ID), m.ID)
	}
}

// othersWhole reports whether all other nodes that have replicas respond, and know of no damage.
func (j *checker) othersWhole(id record.MemberID) bool {
	for i, m := range j.Members {
		is := j.States[i]
		damaged := is.Report != nil && (is.Report.Broken != "" || len(is.Report.Damaged) > 0)
		if m.ID != id && (damaged || !j.responds(i) && is.Replicas > 0) {
			return false
		}
	}
	return true
}

func (j *checker) disk(m *broker.Member, r placement.Report) {
	level, remedy := Warning, "move its data directory aside, and start it with an empty one at the same address: it replaces itself"
	if len(j.Members) < 2 {
		level, remedy = Bad, "ask millstream doctor"
	} else if !j.led() {
		remedy = "ask millstream doctor" // an empty node cannot join now, and this one's data may be needed for a majority
	} else if !j.othersWhole(m.ID) || j.Fragile.Total+j.Reduced.Total > 0 {
		remedy = "ask millstream doctor, and keep its data directory, which may have the last copy of some records"
	}
	if r.Broken != "" {
		j.explains(j.say(level, "disk", "look at its disk, and restart it; or else "+remedy, "node %d: %s", m.ID, r.Broken), m.ID)
	} else if r.Stalled >= placement.Stall {
		c := j.say(level, "disk", "look at its disk", "the disk of node %d has not finished a write for %s", m.ID, r.Stalled.Round(time.Second))
		j.explains(c, m.ID)
	}
	if slices.Contains(r.Damaged, m.Metadata) {
		j.say(Warning, "damage", remedy, "the metadata log of node %d is damaged", m.ID)
	}
}

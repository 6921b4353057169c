package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// Level says how a check ended. The numbers are the exit codes of the command line, and the values of the metric.
type Level int

// The levels.
const (
	Well    Level = iota
	Warning       // all works, but less may fail than usual
	Bad           // something cannot be used
)

// String returns "ok", "warn" or "bad".
func (l Level) String() string { return [...]string{"ok", "warn", "bad"}[l] }

// Check is one finding, with its remedy.
type Check struct {
	Name         string
	Level        Level
	Says, Remedy string
}

// Worst is the level of a cluster with these checks.
func Worst(checks []Check) (worst Level) {
	for _, c := range checks {
		worst = max(worst, c.Level)
	}
	return worst
}

// Judge says what is wrong with a cluster, and what is not.
func Judge(o broker.Overview) []Check {
	j := &judge{Overview: o}
	j.metadata()
	j.members()
	j.partitions()
	j.placement()
	j.moves()
	j.reserve()
	return j.checks
}

// Needed says why a node must not be stopped now; nothing where all stays writable without it.
func Needed(o broker.Overview, id record.MemberID) (reasons []string) {
	j := &judge{Overview: o}
	at := slices.IndexFunc(o.Members, func(m *broker.Member) bool { return m.ID == id })
	if at < 0 {
		return nil
	}
	is := o.States[at]
	voters, inSync := j.quorum()
	switch {
	case !j.led():
		reasons = append(reasons, "no node leads the metadata")
	case is.InSync && len(inSync)-1 <= len(voters)/2:
		reasons = append(reasons, fmt.Sprintf("the metadata would lose its majority: %d of %s keep up", len(inSync), count(len(voters), "voter")))
	}
	if is.Critical > 0 {
		says := count(is.Critical, "partition") + " would take no writes"
		if p := is.FirstCritical; p.Topic != "" {
			says += ", such as " + nameOf(p)
		}
		reasons = append(reasons, says)
	}
	if o.Cut[0] != 0 && !slices.Contains(o.Cut[:], id) {
		reasons = append(reasons, fmt.Sprintf("nodes %d and %d do not reach each other", o.Cut[0], o.Cut[1]))
	}
	return reasons
}

// judge is a verdict that is being made.
type judge struct {
	broker.Overview
	checks []Check
}

func (j *judge) say(level Level, name, remedy, format string, args ...any) {
	j.checks = append(j.checks, Check{Name: name, Level: level, Says: fmt.Sprintf(format, args...), Remedy: remedy})
}

func (j *judge) led() bool { return j.Controller != 0 && j.Err == nil }

// quorum lists the nodes that vote about the metadata, and those of them that keep up.
func (j *judge) quorum() (voters, inSync []record.MemberID) {
	for i, is := range j.States {
		if is.Votes {
			voters = append(voters, j.Members[i].ID)
		}
		if is.InSync {
			inSync = append(inSync, j.Members[i].ID)
		}
	}
	return voters, inSync
}

func (j *judge) metadata() {
	voters, inSync := j.quorum()
	switch {
	case !j.led():
		j.say(Bad, "metadata", "start nodes until more than half of them are there; if they are gone for good: millstream recover",
			"no node leads the metadata: topics cannot change, and nobody knows which nodes are there")
	case len(j.Members) < 2 || len(voters) == 0:
		j.say(Well, "metadata", "", "node %d leads it", j.Controller)
	case len(voters) < 3:
		j.say(Warning, "metadata", "add nodes until there are three", "node %d leads it and is its only voter", j.Controller)
	case len(inSync)-1 <= len(voters)/2:
		behind := slices.DeleteFunc(voters, func(m record.MemberID) bool { return slices.Contains(inSync, m) })
		j.say(Warning, "metadata", "start them, or replace those that are gone for good",
			"node %d leads it, and it has no voter to spare: missing %s", j.Controller, nodes(behind))
	default:
		j.say(Well, "metadata", "", "node %d leads it, and %d of %d voters keep up", j.Controller, len(inSync), len(voters))
	}
}

// reserve is the promise of the whole: it warns wherever the other checks have missed that a node cannot be spared.
func (j *judge) reserve() {
	if len(j.Members) < 2 || Worst(j.checks) != Well {
		return
	}
	for _, m := range j.Members {
		if reasons := Needed(j.Overview, m.ID); len(reasons) > 0 {
			j.say(Warning, "reserve", "look again in a moment", "node %d cannot be spared: %s", m.ID, strings.Join(reasons, "; "))
		}
	}
}

// mostNamed is how many partitions or topics one check names.
const mostNamed = 5

// some names the first ones of a total, after a colon. The caller may not be allowed to see any.
func some(names []string, total int) string {
	names = names[:min(len(names), mostNamed)]
	switch {
	case len(names) == 0:
		return ""
	case total > len(names):
		return fmt.Sprintf(": %s and %d more", strings.Join(names, ", "), total-len(names))
	}
	return ": " + strings.Join(names, ", ")
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func nodes(ids []record.MemberID) string {
	if len(ids) == 1 {
		return fmt.Sprintf("node %d", ids[0])
	}
	return "nodes " + strings.Trim(fmt.Sprint(ids), "[]")
}

func nameOf(p broker.PartitionName) string { return fmt.Sprintf("%s/%d", p.Topic, p.Partition) }

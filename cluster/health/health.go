package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// Level is the result of a check. The numbers are the exit codes of the command line, and the values of the metric.
type Level int

// The levels.
const (
	Well    Level = iota
	Warning       // everything works, but fault tolerance is reduced
	Bad           // something is unavailable
)

// String returns "ok", "warn" or "bad".
func (l Level) String() string { return [...]string{"ok", "warn", "bad"}[l] }

// Check is one finding, with its remedy.
type Check struct {
	Name         string
	Level        Level
	Says, Remedy string
}

// BeforeRemedy separates a finding from its remedy where both are in one line, as in /readyz. Doctor splits the line there.
const BeforeRemedy = "; remedy: "

// Worst is the level of a cluster with these checks.
func Worst(checks []Check) (worst Level) {
	for _, c := range checks {
		worst = max(worst, c.Level)
	}
	return worst
}

// Judge runs all health checks on a cluster, and returns both the passed and the failed ones.
func Judge(o broker.Overview) []Check {
	j := &checker{Overview: o}
	j.members()
	ofNodes := len(j.checks)
	j.metadata()
	j.checks = slices.Concat(j.checks[ofNodes:], j.checks[:ofNodes]) // the metadata is shown first, and judged after its causes
	j.partitions()
	j.objectStore()
	j.tieredLogs()
	j.placement()
	j.moves()
	j.backup()
	j.upgrade()
	j.reserve()
	j.losses() // last, because a warning would hide that of reserve
	return j.result()
}

// Needed returns the reasons why a node must not be stopped now; none if everything stays writable without it.
func Needed(o broker.Overview, id record.MemberID) (reasons []string) {
	j := &checker{Overview: o}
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
	for _, risk := range []string{j.streamsAtRisk(at), j.clientsAtRisk(at)} {
		if risk != "" {
			reasons = append(reasons, risk)
		}
	}
	return reasons
}

// checker accumulates the checks of one cluster.
type checker struct {
	broker.Overview
	checks []*Check

	// Findings that explain others; see causes.go. The single ones are nil if there is none.
	causes           []*cause
	fullDisks        *cause
	freeSpace, store *Check
	lowOnSpace       []record.MemberID // the nodes of freeSpace that are not full
}

func (j *checker) say(level Level, name, remedy, format string, args ...any) *Check {
	c := &Check{Name: name, Level: level, Says: fmt.Sprintf(format, args...), Remedy: remedy}
	j.checks = append(j.checks, c)
	return c
}

func (j *checker) result() []Check {
	all := make([]Check, len(j.checks))
	for i, c := range j.checks {
		all[i] = *c
	}
	return all
}

// reserve upholds the package's invariant: it warns if a node cannot be spared and the other checks have missed that.
func (j *checker) reserve() {
	if len(j.Members) < 2 || Worst(j.result()) != Well {
		return
	}
	for _, m := range j.Members {
		if reasons := Needed(j.Overview, m.ID); len(reasons) > 0 {
			j.say(Warning, "reserve", "look again in a moment", "node %d cannot be spared: %s", m.ID, strings.Join(reasons, "; "))
		}
	}
}

// maxNamed is how many partitions or topics one check names.
const maxNamed = 5

// some lists the first names of a total, after a colon. The list may be empty if the caller may not see any.
func some(names []string, total int) string {
	names = names[:min(len(names), maxNamed)]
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

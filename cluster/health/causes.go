package health

// One cause is one line. A node that is down also leaves replicas behind, takes the spare voter, and blocks moves; each of those would be
// a finding with a remedy of its own that does not help. So the checks run in two steps:
//
//  1. The checks of nodes find the causes. Each is a finding, with the nodes that it keeps from their work.
//  2. The checks of metadata, partitions, moves and backups append what those nodes explain to the line of the cause, and raise its
//     level if something is unavailable. Only the rest gets a line of its own.
//
// Example, for three nodes of which one is killed:
//
//	node 3 is away for 20s; it keeps 12 replicas; the metadata has no voter to spare; 12 partitions with replicas that do not keep up: …

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// cause is a finding that explains others.
type cause struct {
	*Check
	nodes []record.MemberID // no node is in two causes
	// ifLeaderless replaces the remedy if partitions have no leader; empty: the remedy stays.
	ifLeaderless string
}

// explains makes a finding the cause of what follows from the state of these nodes, except for those that have a cause already.
func (j *checker) explains(c *Check, nodes ...record.MemberID) *cause {
	made := &cause{Check: c, nodes: slices.DeleteFunc(slices.Clone(nodes), j.explained)}
	j.causes = append(j.causes, made)
	return made
}

// causeOf returns the cause of the first of these nodes that has one, or nil.
func (j *checker) causeOf(nodes ...record.MemberID) *cause {
	for _, id := range nodes {
		for _, c := range j.causes {
			if slices.Contains(c.nodes, id) {
				return c
			}
		}
	}
	return nil
}

func (j *checker) explained(id record.MemberID) bool { return j.causeOf(id) != nil }

// unexplained returns those of the nodes that have no cause.
func (j *checker) unexplained(nodes []record.MemberID) []record.MemberID {
	return slices.DeleteFunc(slices.Clone(nodes), j.explained)
}

// outage returns the first cause that makes something unavailable, or nil.
func (j *checker) outage() *cause {
	if at := slices.IndexFunc(j.causes, func(c *cause) bool { return c.Level == Bad }); at >= 0 {
		return j.causes[at]
	}
	return nil
}

// fold appends a consequence to a finding.
func (c *Check) fold(level Level, format string, args ...any) {
	c.Level, c.Says = max(c.Level, level), c.Says+"; "+fmt.Sprintf(format, args...)
}

// share is how many of total partitions concern some nodes. The nodes' counts overlap, so for several of them it is an upper bound.
func (j *checker) share(nodes []record.MemberID, total int, of func(broker.MemberState) int) (n int) {
	for i, m := range j.Members {
		if slices.Contains(nodes, m.ID) {
			n += of(j.States[i])
		}
	}
	return min(n, total)
}

func (j *checker) allNodes() (all []record.MemberID) {
	for _, m := range j.Members {
		all = append(all, m.ID)
	}
	return all
}

func overlap(a, b []record.MemberID) bool {
	return slices.ContainsFunc(a, func(id record.MemberID) bool { return slices.Contains(b, id) })
}

package watermark

import (
	"slices"

	"github.com/millstream-io/millstream/topology/plan"
)

// Role is how a source affects event time in the tasks that read it.
type Role struct {
	Holds   bool // its records reach a node that uses stream time, so it holds the watermark back
	Lookup  bool // it only fills tables that are read first, so the task ignores its times
	Derived bool // the graph names a writer of its topic
	Aligned bool // it pauses when it is far ahead of other sources
	Joined  bool // it fills a table that is joined, whose keys have to be in the partitions of their hashes

	Tables []Table // the tables that its records wait for
	// Cyclic means that one of Tables depends on this sub-topology's output, so no other input may wait while this one does.
	Cyclic bool
}

// Table is a source that fills a table in which records are looked up.
type Table struct {
	Source *plan.Node
	First  bool // it is read to its end first, whatever its times are
}

// Roles returns the role of each source of a sub-topology, in their order.
func Roles(g *plan.Graph, sub *plan.Sub) []Role {
	f := newFlow(g)
	roles, groups := make([]Role, len(sub.Sources)), f.alignment()
	for i, s := range sub.Sources {
		r := &roles[i]
		r.Holds, r.Derived = f.reaches(s, usesStreamTime), f.derived(s)
		r.Joined = f.reaches(s, func(n *plan.Node) bool { return n.Timing.JoinsTables })
		_, r.Aligned = groups[s]
		r.Aligned = r.Aligned && f.mayPause(s)
		for _, n := range sub.Nodes {
			if t := n.Timing.Table; t != nil && f.reached(s)[t.ID] {
				r.Joined, r.Lookup = true, r.Lookup || n.Timing.TableFirst && !r.Holds
			}
		}
		for _, t := range f.tables(s) {
			if !slices.Contains(closure(t.Source, f.awaited), s) { // else it would wait for itself
				r.Tables = append(r.Tables, t)
				r.Cyclic = r.Cyclic || slices.ContainsFunc(f.sinks(t.Source.Topic), func(sink *plan.Node) bool { return f.cyclic(sink, s) })
			}
		}
	}
	return roles
}

func (f *flow) derived(s *plan.Node) bool {
	return len(s.Timing.WrittenBy) > 0 || len(f.sinks(s.Topic)) > 0
}

// tables lists the sources of the tables in which the records of a source are looked up.
func (f *flow) tables(s *plan.Node) (all []Table) {
	for _, n := range f.graph.Subs[s.Sub].Nodes {
		if n.Timing.Table == nil || !f.reached(s)[n.ID] {
			continue
		}
		for _, source := range f.feeding(n.Timing.Table) {
			if i := slices.IndexFunc(all, func(t Table) bool { return t.Source == source }); i >= 0 {
				all[i].First = all[i].First || n.Timing.TableFirst
			} else {
				all = append(all, Table{source, n.Timing.TableFirst})
			}
		}
	}
	return all
}

// awaited lists the sources that must make progress before a source can be read to its end.
func (f *flow) awaited(s *plan.Node) []*plan.Node {
	all := f.writers(s)
	for _, t := range f.tables(s) {
		all = append(all, t.Source)
	}
	return all
}

// mayPause reports whether no join waits for a source. A task that merges by time stops as a whole, so its other sources count too.
func (f *flow) mayPause(s *plan.Node) bool {
	for _, n := range f.graph.Nodes {
		if n.Timing.Table == nil {
			continue
		}
		for _, table := range f.feeding(n.Timing.Table) {
			if table == s || slices.ContainsFunc(f.upstream(table)[1:], func(u *plan.Node) bool { return u.Sub == s.Sub }) {
				return false
			}
		}
	}
	return true
}

// alignment assigns a watermark alignment group to each source whose times meet those of other partitions downstream of a topic
// of the graph. All such sources of a sub-topology are in one group, so the task with a group's slowest partition waits for no
// other group.
func (f *flow) alignment() map[*plan.Node]int {
	groups := map[*plan.Node]int{}
	for _, sub := range f.graph.Subs {
		roots, derived := []*plan.Node(nil), false
		for _, s := range sub.Sources {
			if f.reaches(s, usesStreamTime) {
				all := f.upstream(s)
				derived = derived || len(all) > 1
				roots = append(roots, slices.DeleteFunc(all, f.derived)...)
			}
		}
		if derived {
			unite(groups, roots, sub.ID)
		}
	}
	return groups
}

// unite puts sources into a group, with the whole groups of all that share a sub-topology with one of them.
func unite(groups map[*plan.Node]int, sources []*plan.Node, group int) {
	merged := map[int]bool{}
	for other, was := range groups {
		merged[was] = merged[was] || slices.ContainsFunc(sources, func(s *plan.Node) bool { return s.Sub == other.Sub })
	}
	for other, was := range groups {
		if merged[was] {
			groups[other] = group
		}
	}
	for _, s := range sources {
		groups[s] = group
	}
}

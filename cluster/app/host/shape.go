package host

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/plan"
)

// shapeOf is what all hosts of a topology have to agree on. It has no tasks yet.
func shapeOf(g *plan.Graph) []placement.Sub {
	subs := make([]placement.Sub, len(g.Subs))
	for n, sub := range g.Subs {
		subs[n].Inputs = sub.SourceTopics()
		for _, s := range sub.Stores {
			is := placement.Store{Name: s.Name, Form: formOf(s), Logged: s.Changelog != ""}
			for _, source := range sub.Sources {
				if reaches(source, s.Node, map[*plan.Node]bool{}) {
					is.Feeds = append(is.Feeds, source.Topic)
				}
			}
			slices.Sort(is.Feeds)
			subs[n].Stores = append(subs[n].Stores, is)
		}
	}
	return subs
}

// formOf says what the rows of a store mean. Hosts of different builds compare these words, so they stay as they are.
func formOf(s *plan.Store) string {
	form := fmt.Sprintf("%s, keys %s, values %s", s.Kind, cmp.Or(s.KeyFormat, "unnamed"), cmp.Or(s.ValueFormat, "unnamed"))
	switch {
	case s.Windows.Calendar() != "":
		form += ", " + s.Windows.Calendar()
	case s.Kind == plan.StoreSession:
		form += fmt.Sprintf(", a gap of %s", s.Gap)
	case s.Windows.Slides():
		form += fmt.Sprintf(", sliding windows of %s", s.Window)
	case s.Window > 0:
		form += fmt.Sprintf(", windows of %s every %s", s.Window, s.Advance)
	case s.Kind == plan.StoreWindow:
		form += fmt.Sprintf(", a join over %s", s.Retention)
	}
	if s.Changelog == "" {
		form += ", no changelog"
	}
	return form
}

// fingerprintOf tells versions of a topology apart by their operators. It cannot see into the user's functions.
func fingerprintOf(g *plan.Graph) string {
	all := fmt.Append(nil, shapeOf(g))
	if g.ExactlyOnce {
		all = fmt.Appendln(all, "exactly once")
	}
	for _, n := range g.Nodes {
		all = fmt.Appendln(all, n.Kind, n.Name, n.Topic)
		for _, next := range n.Next {
			all = fmt.Appendln(all, next.ID)
		}
	}
	for _, s := range g.Globals {
		all = fmt.Appendln(all, s.Node.Name, s.Node.Topic)
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(all))
}

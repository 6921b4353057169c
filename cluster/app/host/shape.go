package host

import (
	"crypto/sha256"
	"fmt"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/plan"
)

// shapeOf returns what all hosts of a topology must agree on. Its task counts are still zero.
func shapeOf(g *plan.Graph) []placement.Sub {
	subs := make([]placement.Sub, len(g.Subs))
	for n, sub := range g.Subs {
		subs[n].Inputs = sub.SourceTopics()
		for _, s := range sub.Stores {
			is := placement.Store{Name: s.Name, Form: formOf(s), Logged: s.Changelog != "", Feeds: sub.Feeds(s)}
			subs[n].Stores = append(subs[n].Stores, is)
		}
	}
	return subs
}

// formOf describes the meaning of a state store's rows. Hosts of different builds compare this text, so it must not change.
func formOf(s *plan.Store) string {
	form := s.Form()
	if s.Changelog == "" {
		form += ", no changelog"
	}
	return form
}

// fingerprintOf distinguishes versions of a topology by their operators. It cannot see changes inside user functions.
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

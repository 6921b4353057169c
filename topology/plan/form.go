package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Form describes the meaning of a store's rows: stores with different forms are incompatible. Hosts of different builds compare
// this text, and saved descriptions contain it, so it must not change.
func (s *Store) Form() string {
	form := fmt.Sprintf("%s, keys %s, values %s", s.Kind, cmp.Or(s.KeyFormat, "unnamed"), cmp.Or(s.ValueFormat, "unnamed"))
	switch {
	case s.Windows.Calendar() != "":
		form += ", " + s.Windows.Calendar()
	case s.Kind == StoreSession:
		form += fmt.Sprintf(", a gap of %s", s.Gap)
	case s.Windows.Slides():
		form += fmt.Sprintf(", sliding windows of %s", s.Window-time.Millisecond)
	case s.Window > 0:
		form += fmt.Sprintf(", windows of %s every %s", s.Window, s.Advance)
	case s.Kind == StoreWindow:
		form += fmt.Sprintf(", a join over %s", s.Retention)
	}
	return form
}

// Feeds returns the sorted topics whose records reach one of the sub-topology's stores. The store's keys are partitioned like
// theirs.
func (s *Sub) Feeds(store *Store) (topics []string) {
	for _, source := range s.Sources {
		if source.reaches(store.Node, map[*Node]bool{}) {
			topics = append(topics, source.Topic)
		}
	}
	slices.Sort(topics)
	return topics
}

func (n *Node) reaches(to *Node, seen map[*Node]bool) bool {
	if n == to || seen[n] {
		return n == to
	}
	seen[n] = true
	return slices.ContainsFunc(n.Next, func(next *Node) bool { return next.reaches(to, seen) })
}

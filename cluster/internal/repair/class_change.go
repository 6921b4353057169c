package repair

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// A replica's change of storage class is stored only in the new class. If a topic goes from long to short and back, and short loses its
// writes, neither the log nor the metadata shows that it was there. So the LossFile gets the new class before the replica does.

// noteClasses saves the classes that a table assigns to logs that have not used them. It blocks on the disk if there are any.
func (s *Service) noteClasses(old, now *placement.Table, first bool) {
	if !first && !changesClass(old, now) {
		return
	}
	was, is := s.c.Losses.notes.Load().Assigned, map[record.ReplicaID][]string{}
	for id, classes := range was {
		if len(s.c.Store.ClassesOf(id)) > 0 {
			is[id] = classes
		}
	}
	for _, h := range placement.ReplicasOf(now, s.c.Self) {
		class, used := h.Topic.Config.Class(), s.c.Store.ClassesOf(h.Replica)
		mayHaveLog := len(used) > 0 || !first // its first write may be under way
		if mayHaveLog && !slices.Contains(used, class) {
			is[h.Replica] = withClass(is[h.Replica], class.String())
		}
	}
	if maps.EqualFunc(was, is, slices.Equal) {
		return
	}
	if err := s.c.Losses.change(func(n *lossNotes) { n.Assigned = is }); err != nil {
		s.c.Logger.Warn("change of storage class not noted: an accepted loss may omit the partition", "err", err)
	}
}

func changesClass(old, now *placement.Table) bool {
	for id, is := range now.ByID {
		if was, had := old.TopicByID(id); had && was != is && was.Config.Class() != is.Config.Class() {
			return true
		}
	}
	return false
}

// withClass adds a class to a set, and leaves the argument unchanged.
func withClass(classes []string, class string) []string {
	if slices.Contains(classes, class) {
		return classes
	}
	return append(slices.Clip(classes), class)
}

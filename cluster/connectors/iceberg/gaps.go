package iceberg

// A table stores for each partition the routes that have led to it, and up to which offset each is accounted for. It has a gap if the
// present route is in effect only since a later offset:
//
//	the present route is            it is compared with
//	one that the table has had      the end of that one, since the settings were changed and changed back
//	another                         the end of the table's last route, so a single edit of a router leaves no gap
//	the table's first for a topic   offset 0
//
// Moving the sink's offsets begins a new passage. A table that is accounted for only up to an earlier offset has a gap up to that start,
// whether the user has skipped those records or other settings have led them elsewhere.
//
// The next tick stores the warning together with the present route, since the passage ends with the topic.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// maxTableRoutes bounds the routes that a table stores for a partition.
	maxTableRoutes = 8
	// maxNamedGaps is how many partitions a warning names.
	maxNamedGaps = 5
)

// The subjects of stored warnings begin with these. The tables that records name may be thousands, so they share a warning and its ID.
const (
	subjectGap       = "gap: "
	subjectSharedGap = table.SharedSubject
)

// gap has the offsets of a partition that the sink has passed without a table's route.
type gap struct {
	partition record.Partition
	from, to  record.Offset
	isCertain bool
	isSkipped bool // it begins before the passage
	isDeleted bool // and the partition no longer had its records then
}

// comparison is the result of comparing a table with the passages of a topic.
type comparison struct {
	gaps   []gap
	routes map[connect.Partition][]table.Route // to store, where they have changed
	isNew  bool                                // the table has no offset of the topic
	isDue  bool                                // it need not wait for a record
}

func isSameRoute(stored table.Route, r route) bool {
	return stored.ID == r.id || stored.IsTotal && r.isTotal
}

// usualRoutes returns the routes of the partitions that have given a table no record: those of another, if possible of the same topic.
func usualRoutes(ledger *table.Ledger, topic string) (routes []table.Route, hasTopic bool) {
	for _, key := range slices.Sorted(maps.Keys(ledger.Offsets)) {
		isOfTopic := strings.HasPrefix(key, topic+"/")
		if routes == nil || isOfTopic && !hasTopic {
			routes = slices.Clone(ledger.Offsets[key].Routes)
		}
		hasTopic = hasTopic || isOfTopic
	}
	for i := range routes {
		routes[i].End = 0
	}
	return routes, hasTopic
}

// compare does not change the ledger.
func (s *sink) compare(name iceberg.Name, ledger *table.Ledger, from *topic) (c comparison) {
	r, ok := from.routeTo(name)
	if !ok {
		return c
	}
	usual, hasTopic := usualRoutes(ledger, from.name)
	isSame := func(stored table.Route) bool { return isSameRoute(stored, r) }
	// A table that another router may never write again has the warning of left_tables.go instead.
	c.isDue = r.isTotal || (hasTopic || r.isNamed()) && slices.ContainsFunc(usual, isSame)
	c.isNew, c.routes = !hasTopic, map[connect.Partition][]table.Route{}
	for _, p := range from.partitions {
		passed := s.passages[p]
		since := passed.knownSince(r.id)
		stored, exists := ledger.Offsets[offsetKey(p)]
		if !exists && since == 0 {
			continue
		} else if !exists {
			stored.Routes = usual
		}
		routes, has := slices.Clone(stored.Routes), record.Offset(max(stored.Next, stored.Former))
		end := has
		if len(routes) > 0 {
			last := &routes[len(routes)-1]
			end = max(end, record.Offset(last.End))
			if span := passed.spanOf(last.ID); max(span.from, passed.start.Offset) <= end && !c.isNew {
				end = max(end, span.to)
			}
			last.End = int64(end)
		}
		if i := slices.IndexFunc(routes, isSame); i >= 0 {
			end = record.Offset(routes[i].End)
			routes = slices.Delete(routes, i, i+1)
		}
		// A new table lacks nothing that the topic still had, and warnOfLateStart covers one that gets every record.
		if c.isNew && (!passed.start.IsLate || r.isTotal) && passed.since(r.id) <= passed.start.Offset {
			end = since
		}
		if isSkipped := end < passed.start.Offset && passed.since(r.id) <= passed.start.Offset; end < since {
			isDeleted := isSkipped && !passed.start.IsLate
			c.gaps = append(c.gaps, gap{p.Number, end, since, r.isTotal && has <= end && !isSkipped, isSkipped, isDeleted})
		}
		c.routes[p] = append(routes[max(len(routes)+1-maxTableRoutes, 0):], table.Route{ID: r.id, IsTotal: r.isTotal, End: int64(since)})
	}
	return c
}

// hasGap reports whether a table that is not open has to warn.
func (s *sink) hasGap(name iceberg.Name, ledger *table.Ledger) bool {
	for _, from := range s.topics {
		if ledger.Snapshot != 0 && from.isRerouted {
			if c := s.compare(name, ledger, from); c.isDue && c.gaps != nil {
				return true
			}
		}
	}
	return false
}

// checkRoutes is for a table that was just opened, and may get no further record.
func (t *target) checkRoutes() {
	for _, from := range t.sink.topics {
		if t.Ledger.Snapshot != 0 && from.isRerouted {
			if c := t.sink.compare(t.Name, &t.Ledger, from); c.isDue {
				t.adopt(from, c)
			}
		}
	}
}

// checkRoute comes before the table's offsets of a topic move.
func (t *target) checkRoute(from *topic) {
	if !t.checked[from] {
		t.adopt(from, t.sink.compare(t.Name, &t.Ledger, from))
	}
}

// adopt puts the result of a comparison into the Ledger.
func (t *target) adopt(from *topic, c comparison) {
	t.checked[from] = true
	for p, routes := range c.routes {
		stored := t.Ledger.Offsets[offsetKey(p)]
		stored.TopicID, stored.Reading, stored.Routes = from.ID, t.sink.readings[p], routes
		t.Ledger.Offsets[offsetKey(p)] = stored
	}
	if c.gaps == nil {
		return
	}
	t.mustStore = t.mustStore || t.Ledger.Snapshot != 0
	verb, cause, places := "may lack", "which lie before the offsets from which the sink was set to read", []string{}
	for _, g := range c.gaps {
		if !g.isSkipped {
			cause = "which the sink has passed while other settings chose the tables"
		}
		if places = append(places, fmt.Sprintf("between offsets %d and %d of partition %d", g.from, g.to-1, g.partition)); g.isCertain {
			verb = "lacks"
		}
	}
	subject := t.gapSubject(from)
	if r, _ := from.routeTo(t.Name); c.isNew && r.isNamed() {
		subject = subjectLate + from.name
	}
	if more := len(places) - maxNamedGaps; more > 0 {
		places = append(places[:maxNamedGaps], fmt.Sprintf("in %d more", more))
	}
	where, remedy := strings.Join(places, ", "), rebuildWords
	if !slices.ContainsFunc(c.gaps, func(g gap) bool { return !g.isDeleted }) {
		cause, remedy = "which retention or a trim has deleted", "send them again if you have them"
	}
	t.Ledger.Warn(subject, fmt.Sprintf("%s the records of topic %s %s, %s: %s", verb, from.name, where, cause, remedy))
}

// gapSubject differs for each gap, since the user may have accepted an earlier one.
func (t *target) gapSubject(from *topic) string {
	r, _ := from.routeTo(t.Name) // it has a gap, or a record
	prefix, parts := subjectGap, []any{r.id, from.ID}
	if !r.isNamed() {
		prefix = subjectSharedGap
	}
	for _, p := range from.partitions {
		if since := t.sink.passages[p].knownSince(r.id); since > 0 {
			parts = append(parts, p.Number, since)
		}
	}
	return fmt.Sprintf("%s%s %08x", prefix, from.name, digest(parts...))
}

// sharedGaps returns the subjects of a table's shared warnings that the user has yet to accept.
func (t *target) sharedGaps() (subjects []string) {
	for subject := range t.Ledger.Warnings {
		if t.lost == nil && t.sink.isSharedAndShown(subject) {
			subjects = append(subjects, subject)
		}
	}
	return subjects
}

func (s *sink) isSharedAndShown(subject string) bool {
	_, isShown := s.warningID(subject)
	return isShown && strings.HasPrefix(subject, subjectSharedGap) && !s.hiddenCopies[subject]
}

// sharedGapWarnings has one warning for each change of the settings.
func (s *sink) sharedGapWarnings() (all []string) {
	bySubject := map[string][]*target{}
	for _, t := range s.targets {
		for _, subject := range t.sharedGaps() {
			bySubject[subject] = append(bySubject[subject], t)
		}
	}
	for subject, targets := range bySubject {
		slices.SortFunc(targets, func(a, b *target) int { return strings.Compare(a.Name.String(), b.Name.String()) })
		first, others := targets[0], ""
		if len(targets) > 1 {
			var names []string
			for _, t := range targets[1:] {
				names = append(names, t.Name.String())
			}
			others = fmt.Sprintf(" The same holds for %d more: %.800s.", len(names), strings.Join(names, ", "))
		}
		id, _ := s.warningID(subject)
		text := first.Ledger.Warnings[subject]
		all = append(all, fmt.Sprintf("table %q %s.%s To accept that for all tables, also later ones, add %s to %s%s",
			first.Name, text, others, id, keyDismissed, first.adviceFor(text)))
	}
	return all
}

// storedRoutes returns the routes of a partition whose offset moves.
func (t *target) storedRoutes(at *progress) []table.Route {
	if routes := t.Ledger.Offsets[offsetKey(at.partition)].Routes; routes != nil || !at.hasMoved {
		return routes
	}
	r, _ := at.topic.routeTo(t.Name) // a record has taken it
	return []table.Route{{ID: r.id, IsTotal: r.isTotal}}
}

// beginRoutes reads the passages as they were before this task attempt.
func (s *sink) beginRoutes(parts []connect.Partition) {
	s.passages = map[connect.Partition]passage{}
	for _, t := range s.topics {
		t.routes = s.reach.routesOf(t.name)
	}
	for _, p := range slices.SortedFunc(slices.Values(parts), func(a, b connect.Partition) int { return cmp.Compare(a.Number, b.Number) }) {
		t, passed := s.topics[p.Topic], parsePassage(s.receipts[p])
		s.passages[p], t.partitions = passed, append(t.partitions, p)
		t.isRerouted = t.isRerouted || slices.ContainsFunc(t.routes, func(r route) bool { return passed.knownSince(r.id) > 0 })
	}
}

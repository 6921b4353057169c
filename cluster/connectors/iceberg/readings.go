package iceberg

// A table has an offset for each partition, which belongs to one reading of it. When a task finds another reading, the table is not
// emptied, since its topic may no longer have all rows. It warns instead:
//
//	the reading is new, because    the table warns
//	a user has set the offsets     at the first record that it gets again; at once if they are beyond its own; see gaps.go
//	the topic was created again    at once: nothing will delete the former topic's rows, and its last records or the new one's first
//	                               may be gone unread
//
// If compaction or retention has left no record to get again, the task warns of lost tombstones; see FormerEnd. The table
// keeps that offset also after it has passed it, since the task may end before it has stored its warning.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

func offsetKey(p connect.Partition) string { return p.Topic + "/" + strconv.Itoa(int(p.Number)) }

func (t *target) offsetOf(at *progress) table.Offset {
	return table.Offset{
		TopicID: at.topic.ID, Reading: t.sink.readings[at.partition], Next: int64(at.next), Former: int64(at.former), Routes: t.storedRoutes(at),
	}
}

// resume converts the stored offsets to the present readings. A commit stores them together with their warnings.
func (t *target) resume() {
	isReset := false
	for p, reading := range t.sink.readings {
		stored, ok := t.Ledger.Offsets[offsetKey(p)]
		was, _ := history.Split(stored.Reading)
		is, _ := history.Split(reading)
		at := &progress{partition: p, topic: t.sink.topics[p.Topic], former: record.Offset(stored.Former)}
		switch {
		case !ok || was != is && stored.TopicID != at.topic.ID:
			continue
		case was == is:
			at.next = history.Covered(stored.Reading, record.Offset(stored.Next), reading)
			at.stored = history.Remembered(stored.Reading, record.Offset(stored.Next), reading)
			if hasRecords := stored.Next > 0; hasRecords && !t.hasGoneBack { // otherwise the offset is stored only for its routes
				t.noteReceipt(p) // the last attempt may have ended before it could
			}
		default:
			at.former, isReset = max(at.former, record.Offset(stored.Next)), true
		}
		t.progress[p], t.Ledger.Offsets[offsetKey(p)] = at, t.offsetOf(at)
	}
	if isReset {
		t.Ledger.Resets++
	}
	t.replaceFormerTopics()
}

// FormerEnd implements history.RowKeeper, for the table that has got least far.
func (s *sink) FormerEnd(p connect.Partition) (end record.Offset) {
	for _, t := range s.targets {
		if at := t.progress[p]; at != nil && at.former > 0 && t.Ledger.Upsert && !t.IsEmpty() {
			end = min(cmp.Or(end, at.former), at.former)
		}
	}
	return end
}

// Upserts implements history.RowKeeper. An appended table would have waited at a compacted topic's record.
func (s *sink) Upserts(topic string) bool {
	from := s.topics[topic]
	return from != nil && (from.isUpserted || from.Compacted && !from.Stream)
}

// noteMode takes each table that the sink opens, looks at or begins.
func (s *sink) noteMode(name iceberg.Name, ledger *table.Ledger) {
	for _, from := range s.topics {
		if ledger.Upsert && !from.isUpserted {
			_, from.isUpserted = from.routeTo(name)
		}
	}
}

// warnOfReset gives each reset a warning of its own, since the user may have accepted an earlier one.
func (t *target) warnOfReset() {
	text := "has records twice, because the sink's offsets were set back: " + rebuildWords
	if t.Ledger.Upsert && !t.Ledger.Key.Repeats {
		text = "was not emptied when the sink's offsets were set back, so it keeps rows whose changes the sink has missed, and may go back to " +
			"earlier ones: " + rebuildWords
	}
	var readings []string // a catalog that goes back takes the count with it
	for _, stored := range t.Ledger.Offsets {
		if reading, _ := history.Split(stored.Reading); stored.Former > 0 {
			readings = append(readings, reading)
		}
	}
	slices.Sort(readings)
	t.Ledger.Warn(fmt.Sprintf("reset %d %08x", t.Ledger.Resets, digest(readings)), text)
}

// replaceFormerTopics is for the topics that have been replaced by others of the same names.
func (t *target) replaceFormerTopics() {
	for key, stored := range t.Ledger.Offsets {
		name, _, _ := strings.Cut(key, "/")
		now := t.sink.topics[name]
		if now == nil || now.ID == stored.TopicID {
			continue
		}
		if t.Ledger.Upsert && !t.IsEmpty() {
			t.warnOfTopic("", now, fmt.Sprintf("still has the rows of a former topic %s, which was deleted and created again, and "+
				"lacks any records that were deleted unread: if the former rows should go, %s", name, rebuildWords))
		} else {
			t.warnOfTopic(subjectSharedGap, now, fmt.Sprintf("may lack rows: topic %s was deleted and created again, and the sink "+
				"cannot tell whether it has read all records of both. Send missing ones again if you have them", name))
		}
		t.beginTopic(now)
	}
}

// warnOfTopic replaces the warning about an earlier recreation, so that a topic that is created each night does not fill the Ledger.
func (t *target) warnOfTopic(prefix string, now *topic, text string) {
	prefix += "topic " + now.name + " "
	maps.DeleteFunc(t.Ledger.Warnings, func(subject, _ string) bool { return strings.HasPrefix(subject, prefix) })
	t.Ledger.Warn(prefix+now.ID, text)
}

// beginTopic replaces the offsets of a former topic with empty ones. They show a gap, or a further topic, also if no record has come.
func (t *target) beginTopic(now *topic) {
	usual, _ := usualRoutes(&t.Ledger, now.name)
	maps.DeleteFunc(t.Ledger.Offsets, func(key string, stored table.Offset) bool {
		return strings.HasPrefix(key, now.name+"/") && stored.TopicID != now.ID
	})
	for _, p := range now.partitions {
		routes := slices.Clone(usual)
		if start := t.sink.passages[p].start; len(routes) > 0 && !start.IsLate { // the table has warned, and a rebuild would not help
			routes[len(routes)-1].End = int64(start.Offset)
		}
		if _, exists := t.Ledger.Offsets[offsetKey(p)]; !exists {
			t.Ledger.Offsets[offsetKey(p)] = table.Offset{TopicID: now.ID, Reading: t.sink.readings[p], Routes: routes}
		}
	}
}

// Starts implements history.LateStarter.
func (s *sink) Starts(starts map[connect.Partition]history.Start) { s.starts = starts }

// routedTopics returns the topics whose earlier records have gone to tables that the settings still can name.
func (s *sink) routedTopics() map[string]bool {
	routed := map[string]bool{}
	for p, text := range s.receipts {
		for _, r := range parseReceipts(text) {
			routed[p.Topic] = routed[p.Topic] || s.task.Config.Bool(keyDynamic) || slices.ContainsFunc(s.router.tables, func(format string) bool {
				return len(matching([]string{r.name().String()}, s.router.split(format).String())) > 0
			})
		}
	}
	return routed
}

// subjectLate is stored, with a topic's name after it.
const subjectLate = "late "

// warnOfLateStart is for a table that gets its first rows of a topic. The offsets may be a mirror's, a tool's, or those of another table.
// If records choose their tables, a new one is usual for a sink that has written others; checkRoute warns if its route is newer.
func (t *target) warnOfLateStart(from *topic) {
	r, _ := from.routeTo(t.Name) // a record has taken it
	if t.Ledger.Warnings[t.gapSubject(from)] != "" {
		return
	}
	hasPassed := slices.ContainsFunc(from.partitions, func(p connect.Partition) bool { return t.sink.starts[p].IsLate })
	if isUsual := !r.isTotal && t.sink.routed[from.name]; hasPassed && !isUsual {
		t.Ledger.Warn(subjectLate+from.name, fmt.Sprintf("was begun after the sink's offsets had passed records of topic %s, and lacks their "+
			"rows, if they had any: %s", from.name, rebuildWords))
	}
}

// hasLateWarning reports whether a table has a warning of its own that it has begun after records of a topic.
func (t *target) hasLateWarning(from *topic) bool {
	return t.Ledger.Warnings[subjectLate+from.name] != ""
}

// warnOfGoingBack gives each such loss a warning of its own, since the user may have accepted an earlier one.
func (t *target) warnOfGoingBack() {
	subject := fmt.Sprintf("gone back %08x", digest(slices.Sorted(maps.Values(t.sink.readings)), t.sink.lastStamp(t.Name)))
	others := ""
	if t.sink.hasUncheckedTables() {
		others = ", and so may other tables, since the sink writes too many to check all"
	}
	t.Ledger.Warn(subject, "lacks records that the sink has passed, because its catalog has gone back"+others+": "+rebuildWords)
	t.hasGoneBack = true
}

// endGoingBack follows the commit that has stored that warning. The receipts of idle partitions would raise it again.
func (t *target) endGoingBack() {
	if !t.hasGoneBack {
		return
	}
	for p, text := range t.sink.receipts {
		_, roster := cutRoster(text)
		if parseStamps(roster).of(t.Name) != 0 || slices.ContainsFunc(parseReceipts(text), func(r receipt) bool { return r.name() == t.Name }) {
			t.noteReceipt(p)
		}
	}
	t.hasGoneBack = false
}

package iceberg

// The task warns of records that were deleted before the sink read them, and stores that with the topic's offsets. Those end with the
// topic, or with a reset, while the tables still lack the rows. So each table of the topic gets a copy of the warning:
//
//	the task's warning                          the table's copy
//	is shown                                    is hidden
//	is accepted, or ended by a truncation       is removed
//	ends with the reading, in any other way     is shown
//
// The copy's subject names the readings, which tells the first case from the last. A table that is not open gets the copy at its turn;
// see idle_tables.go.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// subjectDeleted is stored, with a topic's ID and a digest of its readings after it.
const subjectDeleted = subjectSharedGap + "deleted "

func (s *sink) deletionSubject(from *topic) string {
	var readings []string
	for _, p := range from.partitions {
		readings = append(readings, s.readings[p])
	}
	return fmt.Sprintf("%s%s %08x", subjectDeleted, from.ID, digest(readings))
}

// isShownByTask reports whether a stored warning is the copy of one that the task still has.
func (s *sink) isShownByTask(subject string) bool {
	for _, from := range s.topics {
		if strings.HasPrefix(subject, subjectDeleted) && subject == s.deletionSubject(from) {
			return true
		}
	}
	return false
}

// Gaps implements history.GapKeeper.
func (s *sink) Gaps(topics []string) {
	for _, from := range s.topics {
		if slices.Contains(topics, from.name) == from.lacksRecords {
			continue
		}
		from.lacksRecords = !from.lacksRecords
		subject := s.deletionSubject(from)
		for _, t := range s.targets {
			before := len(t.Ledger.Warnings)
			if from.lacksRecords {
				t.copyDeletion(from)
			} else {
				delete(t.Ledger.Warnings, subject)
			}
			t.mustStore = t.mustStore || len(t.Ledger.Warnings) != before
		}
		for i := range s.idle.queue {
			s.idle.queue[i].due = s.task.Now()
		}
	}
}

// resumeDeletions is for a table that was just opened.
func (t *target) resumeDeletions() {
	for _, from := range t.sink.topics {
		if from.isAccepted {
			maps.DeleteFunc(t.Ledger.Warnings, func(subject, _ string) bool { return strings.HasPrefix(subject, subjectDeleted+from.ID) })
		}
	}
	t.copyDeletions()
}

func (t *target) copyDeletions() {
	for _, from := range t.sink.topics {
		t.copyDeletion(from)
	}
}

// copyDeletion spares a table that does not exist yet, which gets the copy with its first row.
func (t *target) copyDeletion(from *topic) {
	if !from.lacksRecords || t.lost != nil || t.Ledger.Snapshot == 0 && !t.IsDirty() {
		return
	}
	if _, leads := from.routeTo(t.Name); leads {
		t.Ledger.Warn(t.sink.deletionSubject(from), fmt.Sprintf("may lack rows or keep deleted ones: retention or a trim may have deleted "+
			"records of topic %s before the sink read them. Send those again if you have them", from.name))
	}
}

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
	"slices"
	"strings"
)

// These are stored, with a topic's ID and a digest of its readings after them. A copy that a later reading of the same topic
// shows gets the second, so that the acceptance of a later warning leaves it.
const (
	subjectCopy    = subjectSharedGap + "copy "
	subjectDeleted = subjectSharedGap + "deleted "
)

func (s *sink) beginDeletions() {
	s.hiddenCopies = map[string]bool{}
	for _, from := range s.topics {
		var readings []string
		for _, p := range from.partitions {
			readings = append(readings, s.readings[p])
		}
		from.copySubject = fmt.Sprintf("%s%s %08x", subjectCopy, from.ID, digest(readings))
		s.hiddenCopies[from.copySubject] = true
	}
}

// Gaps implements history.GapKeeper.
func (s *sink) Gaps(topics []string) {
	for _, from := range s.topics {
		if slices.Contains(topics, from.name) == from.lacksRecords {
			continue
		}
		from.lacksRecords = !from.lacksRecords
		for _, t := range s.targets {
			before := len(t.Ledger.Warnings)
			if from.lacksRecords {
				t.copyDeletion(from)
			} else {
				delete(t.Ledger.Warnings, from.copySubject)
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
		for subject, text := range t.Ledger.Warnings {
			if subject == from.copySubject || !strings.HasPrefix(subject, subjectCopy+from.ID) {
				continue
			}
			if delete(t.Ledger.Warnings, subject); !from.isAccepted {
				t.Ledger.Warn(subjectDeleted+strings.TrimPrefix(subject, subjectCopy), text)
			}
		}
	}
	t.copyDeletions()
}

func (t *target) copyDeletions() {
	for _, from := range t.sink.topics {
		t.copyDeletion(from)
	}
}

// copyDeletion spares a table that the sink has never written, which gets the copy with its first row.
func (t *target) copyDeletion(from *topic) {
	if !from.lacksRecords || t.lost != nil || t.Ledger.Snapshot == 0 && !t.IsDirty() {
		return
	}
	if _, leads := from.routeTo(t.Name); leads {
		t.Ledger.Warn(from.copySubject, fmt.Sprintf("may lack rows or keep deleted ones: retention or a trim may have deleted "+
			"records of topic %s before the sink read them. Send those again if you have them", from.name))
	}
}

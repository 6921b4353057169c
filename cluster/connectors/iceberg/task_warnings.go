package iceberg

// The task warns of records that were deleted before the sink read them, or that a transform has dropped or rekeyed, and stores that
// with the topic's offsets. Those end with the topic, or with a reset, while the tables stay wrong. So each table of the topic gets a
// copy of the warning:
//
//	the task's warning                          the table's copy
//	is shown                                    is hidden
//	ends by unchanged offsets or a truncation   is removed
//	ends in any other way                       is shown, once the reading has ended
//
// The copy's subject names the readings, which tells the first case from the last. A table that is not open gets the copy at its turn;
// see idle_tables.go.

import (
	"fmt"
	"maps"
	"strings"
)

// These are stored, with a topic's ID and a digest of its readings after them. A copy that a later reading of the same topic
// shows gets the second, so that the acceptance of a later warning leaves it.
const (
	subjectCopy  = subjectSharedGap + "copy "
	subjectShown = subjectSharedGap + "shown "
)

func (s *sink) beginCopies() {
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
func (s *sink) Gaps(causes map[string]string) {
	for _, from := range s.topics {
		if causes[from.name] == from.gapCause {
			continue
		}
		from.gapCause = causes[from.name]
		for _, t := range s.targets {
			before := maps.Clone(t.Ledger.Warnings)
			if from.gapCause == "" {
				delete(t.Ledger.Warnings, from.copySubject)
			}
			t.copyWarning(from)
			t.mustStore = t.mustStore || !maps.Equal(before, t.Ledger.Warnings)
		}
		for i := range s.idle.queue {
			s.idle.queue[i].due = s.task.Now()
		}
	}
}

// resumeCopies is for a table that was just opened.
func (t *target) resumeCopies() {
	for _, from := range t.sink.topics {
		for subject, text := range t.Ledger.Warnings {
			if subject == from.copySubject || !strings.HasPrefix(subject, subjectCopy+from.ID) {
				continue
			}
			if delete(t.Ledger.Warnings, subject); !from.isAccepted {
				t.Ledger.Warn(subjectShown+strings.TrimPrefix(subject, subjectCopy), text)
			}
		}
	}
	t.copyWarnings()
}

func (t *target) copyWarnings() {
	for _, from := range t.sink.topics {
		t.copyWarning(from)
	}
}

// copyWarning spares a table that the sink has never written, which gets the copy with its first row.
func (t *target) copyWarning(from *topic) {
	if from.gapCause == "" || t.lost != nil || t.Ledger.Snapshot == 0 && !t.IsDirty() {
		return
	}
	if _, leads := from.routeTo(t.Name); leads {
		delete(t.Ledger.Warnings, from.copySubject) // it may have fewer causes
		t.Ledger.Warn(from.copySubject, "may lack rows or keep stale ones: "+from.gapCause+". Send those again if you have them")
	}
}

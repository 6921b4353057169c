package cli

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Goal: an error without a time is not dated to the year 1. Method: the status of a task after a dead letter.
func TestTaskNoteWithoutTime(t *testing.T) {
	if got := taskNote(report.TaskState{LastError: "dead letter: no number"}); got != "last error: dead letter: no number" {
		t.Error(got)
	}
}

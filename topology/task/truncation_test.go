package task_test

import (
	"testing"

	"github.com/millstream-io/millstream/topology/task"
)

// Goal: a task continues where its input was truncated, and commits that before it reads. Method: the error of the first fetch.
func TestTruncatedInput(t *testing.T) {
	h := newHarness(t, build(t, copying()), nil)
	h.beginAt(task.Position{Topic: "in", Committed: 42, End: 50})
	e := h.step(task.Fetched{Topic: "in", Err: &task.TruncationError{At: 30, End: 50}})
	if len(e.Fetch) > 0 || e.Commit == nil || e.Commit.Offsets[0].Next != 30 {
		t.Fatalf("effects %+v", e)
	}
	if e = h.step(task.Committed{}); len(e.Fetch) != 1 || e.Fetch[0].From != 30 {
		t.Errorf("after the commit: %+v", e)
	}
}

package task_test

import (
	"testing"

	"github.com/millstream-io/millstream/topology/task"
)

// Goal: a task takes no record behind its horizon, and does not wake for it. Method: a horizon before all records, then none.
func TestHorizon(t *testing.T) {
	h := newHarness(t, build(t, copying()), nil)
	h.begin()
	h.step(task.Horizon{UntilMs: -1})
	if e := h.fetched(0, "a", "b"); len(e.Describe)+len(e.Fetch) != 0 || !e.Wake.IsZero() {
		t.Fatalf("in front of its horizon it goes on with %+v", e)
	}
	wantValues(t, h.open(h.step(task.Horizon{UntilMs: task.NoHorizon}), 1), "a", "b")
}

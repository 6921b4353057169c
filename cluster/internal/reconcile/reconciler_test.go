package reconcile

import (
	"fmt"
	"testing"
)

// Goal: a run stops when its job is gone or has another key, and no job starts while its old run is active. Method: one name for each
// case.
func TestPlanRuns(t *testing.T) {
	active := map[string]*run{"same": {key: 1}, "changed": {key: 2}, "gone": {key: 3}}
	stop, start := planRuns(active, map[string]Job{"same": {Key: 1}, "changed": {Key: 4}, "new": {Key: 5}})
	if got := fmt.Sprint(stop, start); got != "[changed gone] [new]" {
		t.Fatal(got)
	}
}

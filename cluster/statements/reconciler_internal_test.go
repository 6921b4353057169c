package statements

import (
	"fmt"
	"testing"
)

// Goal: a run stops when its query is gone or has another plan, and no query starts while its old run is active. Method: one
// application for each case.
func TestPlanRuns(t *testing.T) {
	same := &hosted{}
	active := map[string]*run{"same": {of: same}, "changed": {of: &hosted{}}, "gone": {of: &hosted{}}}
	stop, start := planRuns(active, map[string]*hosted{"same": same, "changed": {}, "new": {}})
	if got := fmt.Sprint(stop, start); got != "[changed gone] [new]" {
		t.Fatal(got)
	}
}

package meta

import (
	"math"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
)

// Goal: a recovery counts from a term that is not below an earlier one, also without a log. Method: a table, and a wrong clock.
func TestNewestTerm(t *testing.T) {
	now := time.Date(2026, 1, 11, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		survivor          Survivor
		recoveredIn, want uint64
	}{
		"a survivor":          {Survivor{Replica: 1, Term: 7}, 0, 7},
		"a stale survivor":    {Survivor{Replica: 1, Term: 7}, 1007, 1007},
		"empty":               {Survivor{}, 0, 14_400},
		"empty a second time": {Survivor{}, 15_400, 15_400},
	} {
		p := placement.Partition{Replicas: []placement.Replica{{ID: 1, RecoveredIn: c.recoveredIn}}}
		if got := c.survivor.NewestTerm(p, now); got != c.want {
			t.Errorf("%s: term %d, want %d", name, got, c.want)
		}
	}
	if early, late := TermFloor(time.Time{}), TermFloor(now.AddDate(9000, 0, 0)); early != 0 || late > math.MaxInt32/2 {
		t.Errorf("wrong clocks give the terms %d and %d", early, late)
	}
}

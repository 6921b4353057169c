package seek

import (
	"fmt"
	"math"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the lag does not depend on the log start, unless nothing is committed. Method: offsets around a log of [60, 100).
func TestLag(t *testing.T) {
	for committed, want := range map[record.Offset]int64{-1: 40, 0: 100, 10: 90, 70: 30, 100: 0, 120: 0} {
		if got := Lag(committed, 60, 100); got != want {
			t.Errorf("from %d: %d, want %d", committed, got, want)
		}
	}
}

// Goal: every move stays within the log, and a shift needs an offset. Method: each kind of target, on a partition that is behind the log
// start, one within the log, and one without an offset.
func TestPlanReset(t *testing.T) {
	logs := []Log{
		{Committed: 10, Start: 60, End: 100, AtTime: -1}, {Committed: 70, Start: 60, End: 100, AtTime: 80},
		{Committed: -1, Start: 60, End: 100, AtTime: 101},
	}
	for _, c := range []struct {
		to   Target
		want string
	}{
		{Target{Position: Position{Kind: Start}}, "[60 60 60]"},
		{Target{Position: Position{Kind: End}}, "[100 100 100]"},
		{Target{Position: Position{Kind: Offset, N: 5}}, "[60 60 60]"},
		{Target{Position: Position{Kind: Offset, N: 500}}, "[100 100 100]"},
		{Target{Position: Position{Kind: Time}}, "[100 80 100]"},
		{Target{Shifts: true, By: 5}, "[60 75]"},
		{Target{Shifts: true, By: -5, ShiftsFromEnd: true}, "[60 65 95]"},
		{Target{Shifts: true, By: math.MaxInt64}, "[100 100]"},
		{Target{Shifts: true, By: math.MinInt64}, "[60 60]"},
	} {
		var got []record.Offset
		for _, m := range PlanReset(logs, c.to) {
			got = append(got, m.To)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%+v: %v, want %s", c.to, got, c.want)
		}
	}
}

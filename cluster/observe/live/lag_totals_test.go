package live

import "testing"

// Goal: the lag in seconds never exceeds how long the oldest unread record has waited, and stays near it; one offset alone has none.
// Method: a partition gets ten records a step for an hour, while a group reads none, then half, then all but a marker.
func TestLagSeconds(t *testing.T) {
	var h History
	note := func(step, end, committed int64) LagTotal {
		h.Note(step*StepMs, []Shape{{Name: "t", Partitions: 1}}, []*Part{{
			Logs:   []Log{{Topic: "t", Bounds: [][3]int64{{0, 0, end}}}},
			Groups: []GroupPart{{Name: "g", Members: 2, Topics: []Positions{{Topic: "t", At: [][3]int64{{0, committed, 0}}}}}},
		}, {Groups: []GroupPart{{Name: "of another node"}}}})
		if len(h.Totals()) != 1 {
			t.Fatal(h.Totals())
		}
		return h.Totals()[0]
	}
	for step := range int64(361) {
		if got, want := note(step, 10*step+10, 0), (LagTotal{"g", "", 2, 10*step + 10, float64(10 * step)}); got != want {
			t.Fatalf("step %d: %+v, want %+v", step, got, want)
		}
	}
	if got := note(360, 3610, 1800); got.Seconds > 1800 || got.Seconds < 1300 {
		t.Errorf("half way: %+v", got)
	}
	if got := note(400, 3610, 3609); got != (LagTotal{"g", "", 2, 1, 0}) {
		t.Errorf("before a marker: %+v", got)
	}
}

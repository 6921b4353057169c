package group

import (
	"reflect"
	"testing"
)

// Goal: Standings has the offsets of a group, and leaves out a group that is over a limit. Method: commit twice, ask with limits.
func TestStandings(t *testing.T) {
	m := New()
	if m.Apply(records(commit(1, 0, 7))) != nil || m.Apply(records(commit(0, 0, 5))) != nil {
		t.Fatal("not applied")
	}
	want := Stood{Groups: []Standing{{Group: "g", Positions: m.positions(Question{Group: "g"})}}}
	if got := m.Query(Standings{MaxGroups: 1, MaxPositions: 2}); !reflect.DeepEqual(got, want) {
		t.Errorf("with room: %+v", got)
	}
	for _, q := range []Standings{{MaxGroups: 0, MaxPositions: 2}, {MaxGroups: 1, MaxPositions: 1}} {
		if got := m.Query(q); !reflect.DeepEqual(got, Stood{LeftOut: 1}) {
			t.Errorf("%+v: %+v", q, got)
		}
	}
}

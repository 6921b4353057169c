package capturing

import (
	"slices"
	"testing"
)

// Goal: the checker finds what it is there for.
// Method: a negative control: a right story, then with each record doubled, with each left out, and with an insert told both ways.
func TestFaultsAreFound(t *testing.T) {
	story := []Told{{"a", "r", 3}, {"a", "u", 4}, {"a", "u", 5}, {"b", "c", 0}, {"b", "d", 0}, {"b", "", 0}, {"c", "c", 0}}
	wrong := func(records []Told) bool {
		faults, lacking := Faults(records, map[string]int{"a": 5, "c": 0})
		return len(faults)+lacking > 0
	}
	if wrong(story) || !wrong(slices.Insert(slices.Clone(story), 0, Told{"c", "r", 0})) {
		t.Fatal("the right story is refused, or an insert may come twice")
	}
	for i, r := range story {
		if !wrong(slices.Insert(slices.Clone(story), i, r)) || !wrong(slices.Delete(slices.Clone(story), i, i+1)) {
			t.Errorf("%v may come twice, or not at all", r)
		}
	}
}

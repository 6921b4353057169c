package capturing

import (
	"slices"
	"testing"
)

// Goal: the checker finds each kind of fault.
// Method: a negative control: a correct history, then with each record duplicated, with each left out, and with an insert
// reported in both ways.
func TestFaultsAreFound(t *testing.T) {
	history := []Change{{"a", "r", 3}, {"a", "u", 4}, {"a", "u", 5}, {"b", "c", 0}, {"b", "d", 0}, {"b", "", 0}, {"c", "c", 0}}
	wrong := func(records []Change) bool {
		faults, lacking := Faults(records, map[string]int{"a": 5, "c": 0})
		return len(faults)+lacking > 0
	}
	if wrong(history) || !wrong(slices.Insert(slices.Clone(history), 0, Change{"c", "r", 0})) {
		t.Fatal("the right story is refused, or an insert may come twice")
	}
	for i, r := range history {
		if !wrong(slices.Insert(slices.Clone(history), i, r)) || !wrong(slices.Delete(slices.Clone(history), i, i+1)) {
			t.Errorf("%v may come twice, or not at all", r)
		}
	}
}

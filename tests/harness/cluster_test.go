package harness

import "testing"

// Goal: two nodes never get one port. Method: ask for so many that chance would repeat one.
func TestFreeAddressesDiffer(t *testing.T) {
	given := map[string]bool{}
	for range 500 {
		a := FreeAddress(t)
		if given[a] {
			t.Fatalf("%s is given twice", a)
		}
		given[a] = true
	}
}

package sorting

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// Goal: each function gives what that of slices gives, also for ties and for nothing, so that one can stand for the other.
// Method: seeded slices of every length up to 300, with many equal keys.
func TestSameAsSlices(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	byTens := func(a, b int) int { return a/10 - b/10 }
	for n := range 300 {
		in, set := make([]int, n), map[int]bool{}
		for i := range in {
			in[i] = random.IntN(200)
			set[in[i]] = true
		}
		same := func(name string, got, want []int) {
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("%s of %v:\n%#v, want\n%#v", name, in, got, want)
			}
		}
		after := func(sort func([]int, func(a, b int) int)) []int {
			s := slices.Clone(in)
			sort(s, byTens)
			return s
		}
		same("SortFunc", after(SortFunc), after(slices.SortFunc))
		same("SortStableFunc", after(SortStableFunc), after(slices.SortStableFunc))
		same("SortedFunc", SortedFunc(slices.Values(in), byTens), slices.SortedFunc(slices.Values(in), byTens))
		same("Keys", Keys(set), slices.Sorted(maps.Keys(set)))
		before := slices.Clone(in)
		same("Copy", Copy(in), slices.Sorted(slices.Values(in)))
		same("what Copy was given", in, before)
	}
}

package producer

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a list made by AbortsOf finds exactly the transactions that overlap a range. Method: seeded, nested transactions against a filter.
func TestAbortsOfFindsAllOverlaps(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var all []record.Aborted
	for first := range record.Offset(50) {
		all = append(all, record.Aborted{First: 5 * first, Last: 5*first + 1 + record.Offset(rng.IntN(60))})
	}
	aborts := AbortsOf(all)
	for from := range record.Offset(320) {
		to := from + 1 + record.Offset(rng.IntN(20))
		want := slices.DeleteFunc(slices.Clone(all), func(a record.Aborted) bool { return a.Last < from || a.First >= to })
		if got := aborts.In(from, to); !slices.Equal(got, want) {
			t.Fatalf("[%d, %d): %v, want %v", from, to, got, want)
		}
	}
}

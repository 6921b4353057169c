package partitiontest

import (
	"fmt"
	"testing"
)

// Goal: no property breaks if replicas free their tail caches at any moment. Method: a quarter of -seeds, or -seed, with a DropCache
// after every fourth step.
func TestDroppedCaches(t *testing.T) {
	first, last := *firstSeed, *firstSeed+uint64(max(*seeds/4, 12))-1
	if *seed != 0 {
		first, last = *seed, *seed
	}
	for s := first; s <= last; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			o := optionsFor(s)
			if s%5 == 0 {
				o = tieredOptions(s)
			}
			o.DropCaches = true
			h, _ := play(t, o)
			for _, f := range h.Check() {
				t.Errorf("%s\nreplay: go test ./partition/partitiontest -run TestDroppedCaches -seed %d -v", f, s)
			}
		})
	}
}

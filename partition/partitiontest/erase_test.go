package partitiontest

import (
	"fmt"
	"testing"
)

// Goal: records that are erased leave the files of every replica, and nothing else changes: with compaction, a log start that passes
// them, replicas that come and go, and crashes. Method: a quarter of -seeds, or -seed, with somebody who erases.
func TestErasureSeeds(t *testing.T) {
	first, last := *firstSeed, *firstSeed+uint64(max(*seeds/4, 12))-1
	if *seed != 0 {
		first, last = *seed, *seed
	}
	for s := first; s <= last; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			o := optionsFor(s)
			o.Erase, o.Compact, o.Machine = true, o.Machine, false
			h, _ := play(t, o)
			for _, f := range h.Check() {
				t.Errorf("%s\nreplay: go test ./partition/partitiontest -run TestErasureSeeds -seed %d -v", f, s)
			}
		})
	}
	for _, what := range []string{"erased", "erased-below-start", "erase-too-late"} {
		if t.Log(what, reached[what]); reached[what] == 0 && *seed == 0 {
			t.Errorf("never reached: %s", what)
		}
	}
}

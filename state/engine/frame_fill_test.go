package engine

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Goal: zeros go ahead of small groups only, seldom, and within the room that was taken; no group is lost under them.
// Method: runs of small and of large groups; what was filled is looked at after each, and the file is walked at the end.
func TestZerosAhead(t *testing.T) {
	rng := rand.New(rand.NewPCG(19, 19))
	f := newFrames(t)
	if !f.direct {
		t.Skip("the temporary directory takes no direct writes")
	}
	f.spare = func() int64 { return 40 * frameBlock * aheadPart }
	var groups [][]row
	ahead := 0
	for i := range 200 {
		size := 3000
		if i%50 >= 45 {
			size = 2 * smallWriteBytes
		}
		before := f.filled
		groups = append(groups, frameRows(rng, size))
		appendGroup(t, f, groups[i])
		zeros := f.filled > max(before, alignUp(f.end, frameBlock))
		if zeros {
			ahead++
		}
		if zeros && size > smallWriteBytes || f.filled < f.end || f.filled > f.room {
			t.Fatalf("group %d of %d bytes ends at %d: filled from %d to %d, room to %d", i, size, f.end, before, f.filled, f.room)
		}
	}
	if ahead == 0 || ahead > len(groups)/8 {
		t.Errorf("%d of %d groups brought zeros along", ahead, len(groups))
	}
	if got, _ := walked(t, content(t, f), false); !slices.Equal(got, texts(groups...)) {
		t.Error("the file has other rows than were written")
	}
}

package memory

import (
	"math"
	"testing"
)

// Goal: a setting bounds both caches with their overhead, and without one only a budget gives an entry cache. Method: sizes of each kind.
func TestRecentBatches(t *testing.T) {
	for _, setting := range []int64{LeastTailShare, DefaultTailCacheBytes, 200 * mib, 1 << 30, math.MaxInt64} {
		p := Divide(Settings{Limit: 2 << 30, TailCache: setting, IsBudget: true})
		if used := tailOverhead*p.Tails + p.EntryCache; used > setting || hasEntryCache && used < min(setting, p.Limit)-mib {
			t.Errorf("%d bytes give %+v", setting, p)
		}
	}
	for s, want := range map[Settings]int64{
		{Limit: 64 << 30}: 0, {Limit: 384 * mib, IsBudget: true}: 0, {Limit: 1536 * mib, IsBudget: true}: 256 * mib,
		{Limit: 540 * mib, IsBudget: true}: 0, {Limit: 2 << 30, TailCache: 100 * mib}: 0, // too small to exist
	} {
		if !hasEntryCache {
			want = 0
		}
		if p := Divide(s); p.EntryCache != want || p.Tails > DefaultTailCacheBytes {
			t.Errorf("%+v gives %+v", s, p)
		}
	}
}

// Goal: the entry cache yields to the heap and to other processes. Method: a limit of 800 on a machine of 8,000.
func TestEntryCacheRoom(t *testing.T) {
	for _, c := range []struct{ usedByGo, available, want int64 }{{100, 7000, 600}, {750, 7000, 0}, {100, 1200, 200}, {100, 900, 0}} {
		if got := (Plan{Limit: 800}).roomBeside(c.usedByGo, c.available, 8000); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
	if got := machineAvailable(); machineMemory() > 0 && (got < mib || got >= machineMemory()) {
		t.Errorf("%d of %d bytes are available", got, machineMemory())
	}
}

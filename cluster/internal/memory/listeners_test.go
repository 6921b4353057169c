package memory

import "testing"

// Goal: the limits of listeners shrink with a small node's memory, and have their full values on a large one. Method: two limits.
func TestLimitsOfListeners(t *testing.T) {
	for limit, want := range map[int64][4]int{
		384 * mib: {3072, 32 * mib, 48 * mib, 8 * mib}, 8192 * mib: {10_000, 128 * mib, 512 * mib, 32 * mib},
	} {
		p := Plan{Limit: limit}
		got := [4]int{p.Connections(128<<10, 10_000), p.Decompressed(128 * mib), p.Subscriptions(512 * mib), p.Outbox(32 * mib)}
		if got != want {
			t.Errorf("limit %d: %v, want %v", limit, got, want)
		}
	}
}

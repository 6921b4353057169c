package budget

import (
	"slices"
	"testing"
	"testing/synctest"
)

// Goal: a client counts as blocked only while it waits for the bytes of others. Method: takes of 1 and of 20 MiB on a pool of 64.
func TestProgress(t *testing.T) {
	for name, c := range map[string]struct {
		start   func(k *takers)
		blocked bool
	}{
		"idle":                  {func(*takers) {}, false},
		"greedy":                {func(k *takers) { k.start("a", 100, mib) }, false},
		"greedy with large":     {func(k *takers) { k.start("a", 5, 20*mib) }, false},
		"greedy with both":      {func(k *takers) { k.start("a", 100, mib); k.start("a", 5, 20*mib) }, false},
		"another behind greedy": {func(k *takers) { k.start("a", 2, 20*mib); k.start("b", 1, 5*mib) }, false},
		"large kept out":        {func(k *takers) { k.start("a", 100, mib); k.start("b", 1, 20*mib) }, true},
		"forced full":           {func(k *takers) { k.pool.Account("a").Force(64 * mib); k.start("b", 1, mib) }, true},
		"restricted kept out": {func(k *takers) {
			k.pool.Restricted("a").Force(32 * mib)
			go k.pool.Restricted("b").Take(k.stop, mib)
			synctest.Wait()
		}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := newTakers(t, 64*mib)
			c.start(k)
			if all := k.pool.Progress(); slices.ContainsFunc(all[:], func(q Progress) bool { return q.Blocked }) != c.blocked {
				t.Errorf("%s: %+v", name, all)
			}
		})
	}
}

// Goal: a queue that moves shows it. Method: give back one take of a greedy client.
func TestProgressCountsWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newTakers(t, 64*mib)
		k.start("a", 100, mib)
		before := k.pool.Progress()[0].Served
		k.next()[0].Release()
		if after := k.pool.Progress()[0].Served; after != before+1 {
			t.Errorf("served %d, and then %d", before, after)
		}
	})
}

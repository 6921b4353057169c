//go:build node || integration

package cluster

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a leader's records go to the entry cache, and the scrub still finds damage to their file. Method: one node with such a cache.
func TestScrubFindsDamageBelowTheCache(t *testing.T) {
	operate(t, 1, func(w *trio) {
		w.spread(w.t.Context(), "t", []record.MemberID{1})
		w.writeUncompressed(repairedRecords)
		m := w.member(1)
		w.within(time.Minute, "cached entries", func() (any, bool) { return nil, m.storage.Log.EntryCacheBytes() > 0 })
		w.damage([]uint64{1})
		w.within(5*time.Minute, "the damage", func() (any, bool) { return nil, len(m.storage.Damage.List()) > 0 })
	}, func(_ int, c *Config) { c.TailCacheBytes, c.ScrubInterval = 160<<20, time.Minute })
}

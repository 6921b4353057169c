package iceberg

import (
	"maps"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// tagDuringExpiry tags the first snapshot just before the commit that expires it, which drops the tag as Apache's catalogs do. Then other
// programs commit so often.
func (w *world) tagDuringExpiry(a *attempt, laterCommits int) (tagged iceberg.Snapshot) {
	a.deliver(w.record(0, "1", `{"n":0}`))
	tagged = w.tables[orders].Snapshots[0]
	a.deliver(w.record(0, "1", `{"n":1}`))
	w.onCommit = func(apply func() error) error {
		m := *w.tables[orders].Metadata
		m.Refs = map[string]iceberg.Ref{"audit": {SnapshotID: tagged.ID, Type: "tag"}}
		w.keep(orders, &m)
		m.Refs, w.onCommit = nil, nil
		for range 1 + laterCommits {
			w.keep(orders, &m)
		}
		return apply()
	}
	must(w.t, a.commit())
	if _, kept := w.tables[orders].Snapshot(tagged.ID); kept {
		w.t.Fatal("the snapshot has not expired")
	}
	return tagged
}

// Goal: the files of a snapshot that is tagged while it expires stay, over later expiries and attempts, until the warning's remedy.
func TestTagDuringExpiry(t *testing.T) {
	w := newWorld(t)
	a := w.start(keyRetention, "1000")
	tagged := w.tagDuringExpiry(a, 0)
	a = w.start(keyRetention, "1000")
	for range 15 { // these merge its file away
		a.deliver(w.record(0, "1", `{"n":2}`))
	}
	for _, e := range w.entries(tagged, map[string]bool{}) {
		w.object(e.File.URL)
	}
	a.expectWarning(`lost its tag or branch "audit"`)
	m := *w.tables[orders].Metadata
	m.Properties = maps.Clone(m.Properties)
	warning := a.Warnings()[0]
	delete(m.Properties, warning[strings.LastIndexByte(warning, ' ')+1:])
	w.keep(orders, &m)
	must(t, a.commit())
	a.expectWarning("")
}

// Goal: an expiry deletes nothing if the catalog no longer shows what has come before it.
func TestExpiryWithoutHistory(t *testing.T) {
	w := newWorld(t)
	a := w.start(keyRetention, "1000")
	w.entries(w.tagDuringExpiry(a, loggedFiles), map[string]bool{})
	a.expectWarning("does not show that no tag was set")
}

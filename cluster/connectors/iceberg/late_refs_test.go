package iceberg

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/state/objectstore"
)

// tagDuringExpiry tags the first snapshot just before the commit that expires it, which drops the tag as Apache's catalogs do. Then other
// programs commit so often. respond stands between the sink and that commit.
func (w *world) tagDuringExpiry(a *attempt, laterCommits int, respond func(apply func() error) error) (tagged iceberg.Snapshot) {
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
		return respond(apply)
	}
	must(w.t, a.commit())
	w.now = w.now.Add(time.Minute) // for the backoff
	return tagged
}

func (w *world) startExternal() *attempt {
	a := w.start(keyRetention, "1000")
	a.env.External = true
	return a
}

// outlasts checks that a snapshot has expired, and keeps its files while later commits merge them away and expire.
func (a *attempt) outlasts(tagged iceberg.Snapshot) {
	if _, kept := a.w.tables[orders].Snapshot(tagged.ID); kept {
		a.w.t.Fatal("the snapshot has not expired")
	}
	for range 15 {
		a.deliver(a.w.record(0, "1", `{"n":2}`))
	}
	for _, e := range a.w.entries(tagged, map[string]bool{}) {
		a.w.object(e.File.URL)
	}
}

// removeProperty follows a warning's remedy.
func (a *attempt) removeProperty(name string) {
	m := *a.w.tables[orders].Metadata
	m.Properties = maps.Clone(m.Properties)
	delete(m.Properties, name)
	a.w.keep(orders, &m)
	must(a.w.t, a.commit())
	a.expectWarning("")
}

// Goal: the files of a snapshot that is tagged while it expires stay, over later expiries and attempts, until the warning's remedy.
// Method: the expiry gets its response, loses it, or is applied only after the sink has given up and looked.
func TestTagDuringExpiry(t *testing.T) {
	for _, outcome := range []string{"confirmed", "lost", "late", "late, in the same attempt"} {
		t.Run(outcome, func(t *testing.T) {
			w := newWorld(t)
			a, late := w.startExternal(), func() error { return nil }
			tagged := w.tagDuringExpiry(a, 0, func(apply func() error) error {
				switch outcome {
				case "confirmed":
					return apply()
				case "lost":
					must(t, apply())
				default:
					late = apply
				}
				return errors.New("no response")
			})
			if must(t, late()); outcome != "late, in the same attempt" {
				a = w.startExternal()
			}
			must(t, a.commit())
			a.outlasts(tagged)
			a.expectWarning(`lost its tag or branch "audit"`)
			warning := a.Warnings()[0]
			a.removeProperty(warning[strings.LastIndexByte(warning, ' ')+1:])
		})
	}
}

// Goal: no expiry deletes anything once the catalog no longer shows what has come before one, until the warning's remedy.
func TestExpiryWithoutHistory(t *testing.T) {
	w := newWorld(t)
	tagged := w.tagDuringExpiry(w.startExternal(), loggedFiles, func(apply func() error) error { return apply() })
	a := w.startExternal()
	a.outlasts(tagged)
	a.expectWarning("does not show that no tag was set")
	a.expectWarning("remove the table's property millstream.expiry;")
	a.expectWarning("expire meanwhile need the catalog's removal of orphan files")
	a.removeProperty("millstream.expiry")
}

// Goal: without a tag, a lost response leaves no warning, and later expiries delete their files, also in later attempts.
func TestExpiryWithoutResponse(t *testing.T) {
	w := newWorld(t)
	a := w.startExternal()
	a.deliver(w.record(0, "1", `{"n":0}`))
	a.deliver(w.record(0, "1", `{"n":1}`))
	second := w.tables[orders].Snapshots[1]
	w.onCommit = func(apply func() error) error { return errors.Join(apply(), errors.New("no response")) }
	must(t, a.commit())
	w.onCommit = nil
	for range 2 * loggedFiles {
		a = w.startExternal()
		must(t, a.commit())
		a.deliver(w.record(0, "1", `{"n":2}`))
		a.expectWarning("")
	}
	if _, err := objectstore.GetBytes(t.Context(), w.store, strings.TrimPrefix(second.ManifestList, root), 1<<20); err == nil {
		t.Error("an expired snapshot keeps its files")
	}
}

// Goal: no snapshot expires while the last expiry cannot be checked for a passing reason. Method: the store fails to read metadata files.
func TestExpiryWaitsForItsCheck(t *testing.T) {
	w := newWorld(t)
	a := w.startExternal()
	w.store.SetHook(func(_ context.Context, operation, key string) error {
		if operation == "get" && strings.HasSuffix(key, ".metadata.json") {
			return errors.New("the store is busy")
		}
		return nil
	})
	a.deliver(w.record(0, "1", `{"n":0}`))
	a.deliver(w.record(0, "1", `{"n":1}`))
	w.onCommit = func(apply func() error) error { // another program commits first, so the check has a file to read
		w.keep(orders, w.tables[orders].Metadata)
		return apply()
	}
	must(t, a.commit())
	w.onCommit = nil
	second := w.tables[orders].CurrentSnapshotID
	a.deliver(w.record(0, "1", `{"n":2}`))
	must(t, a.commit())
	if _, kept := w.tables[orders].Snapshot(second); !kept {
		t.Error("a snapshot has expired")
	}
	a.expectWarning("the store is busy")
	w.store.SetHook(nil)
	must(t, a.commit())
	if _, kept := w.tables[orders].Snapshot(second); kept {
		t.Error("expiry has not resumed")
	}
	a.expectWarning("")
}

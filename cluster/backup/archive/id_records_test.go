package archive

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/state/objectstore"
)

// Goal: listings that omit the newest backup do not make Open take an older one. Method: take away one source after the other.
func TestNewestWithOmittedManifest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		id, seen := s.disjoint(2)[1].ID, 0
		found := func(source string) {
			if m, err := Open(t.Context(), s.store, ""); err != nil || m.ID != id {
				t.Errorf("by %s: %+v, %v", source, m, err)
			}
		}
		s.store.omit = func(key string) bool { return strings.Contains(key, id) }
		found("the recent ids")
		check(t, objectstore.PutBytes(t.Context(), s.store, recentKey, []byte("damaged")))
		if p, err := s.prune(1); err != nil || p.Objects != 0 || p.Unexplained != 1 {
			t.Errorf("a prune without any source: %+v, %v", p, err)
		}
		s.store.omit = func(key string) bool { return key == manifestKey(id) }
		found("its receipt")
		check(t, s.store.Delete(t.Context(), receiptsDir+id))
		s.store.omit = func(key string) bool {
			if key != manifestKey(id) {
				return false
			}
			seen++
			return seen == 1
		}
		found("the second listing")
	})
}

// Goal: a prune finishes an interrupted deletion of the last backup. Method: delete only its manifest.
func TestPruneWithoutManifests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		check(t, s.store.Delete(t.Context(), manifestKey(s.disjoint(1)[0].ID)))
		if p, err := s.prune(1); err != nil || p.Objects != 1 {
			t.Errorf("%+v, %v", p, err)
		}
	})
}

// Goal: a later build reads the recent ids. Method: a sample.
func TestRecentFormat(t *testing.T) {
	const sample = "millstream-backup 1 b3007c87a7cf839fa6c6e9368d61dc479952ec4dbd923708686322138b7db6a5\n" + `["20270101-040338-972d3986"]`
	store := new(oddStore)
	check(t, objectstore.PutBytes(t.Context(), store, "recent", []byte(sample)))
	if ids, _, err := recentIDs(t.Context(), store); err != nil || len(ids) != 1 {
		t.Errorf("%q, %v", ids, err)
	}
}

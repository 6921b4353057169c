package lake

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/state/objectstore"
)

// files returns the keys in the folders of tables.
func (w *world) files() []string {
	return slices.DeleteFunc(w.store.Keys(), func(key string) bool { return !strings.HasPrefix(key, "iceberg/c1/") })
}

// Goal: any node deletes a file that arrives after its table's removal, and none without that proof. Method: sweeps in a copy, in a
// cluster from older disks that has the table, and in the cluster itself, beside a folder of an unknown table.
func TestSweep(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	l := w.lake()
	table := w.must(w.catalog(l).Create(ctx, orders, draft()))
	older := w.table.Definitions[meta.TableKind]
	w.ok(failure(l.Remove(ctx, Entries(&w.table, "")[0])))
	late, unknown := "iceberg/c1/lake/"+table.UUID+"/data/late", "iceberg/c1/lake/"+uuid.NewString()+"/data/new"
	for _, key := range []string{late, unknown} {
		w.ok(objectstore.PutBytes(ctx, l.shared, key, []byte("x")))
	}
	other := w.node(2, w.store.URL(""))
	leaves := func(objects int) {
		t.Helper()
		if w.ok(other.Sweep(ctx)); len(w.store.Keys()) != objects || !slices.Contains(w.files(), unknown) {
			t.Errorf("want %d objects: %v", objects, w.store.Keys())
		}
	}
	w.copiedMs = 1
	leaves(3)
	w.copiedMs, w.table.Definitions[meta.TableKind] = 0, older
	leaves(3)
	w.table.Definitions[meta.TableKind] = nil
	leaves(2)
	other.c.Now = func() time.Time { return time.Now().Add(removalAge + time.Hour) }
	leaves(1)
}

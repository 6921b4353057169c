package lake

import (
	"slices"
	"testing"
)

// Goal: a table from before a recovery stays readable, and none of its files changes. Method: give the cluster a new ID, with an object
// store and without.
func TestRecoveredCluster(t *testing.T) {
	for _, hasStore := range []bool{true, false} {
		w, ctx := newWorld(t), t.Context()
		l := w.node(1, map[bool]string{true: w.store.URL("")}[hasStore])
		c := w.catalog(l)
		w.must(c.Commit(ctx, w.must(c.Create(ctx, orders, draft())), snapshot(1)))
		w.table.ClusterID = "c2"
		before := w.store.Keys()

		e, _ := l.Find(ctx, orders)
		w.ok(l.Check(e))
		w.fails(failure(c.Commit(ctx, w.must(c.Load(ctx, orders)), snapshot(2))), "millstream iceberg rm")
		removed, err := l.Remove(ctx, e)
		w.ok(err)
		w.ok(failure(l.ReadMetadata(ctx, e)))
		if removed.Left != e.Location || !slices.Equal(w.store.Keys(), before) {
			t.Errorf("%+v; the store has %q, and had %q", removed, w.store.Keys(), before)
		}
		w.must(c.Create(ctx, orders, draft()))
	}
}

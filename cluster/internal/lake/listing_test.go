package lake

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/definition"
)

// Goal: a connector lists its own tables, and not those of another.
func TestTablesOfConnector(t *testing.T) {
	w := newWorld(t)
	l := w.lake()
	own := w.catalog(l)
	w.must(own.Create(t.Context(), orders, draft()))
	if names, err := own.Tables(t.Context(), orders.Namespace); err != nil || !slices.Equal(names, []string{orders.Table}) {
		t.Errorf("%q, %v", names, err)
	}
	other, err := l.Catalog("other", definition.Owner{})
	w.ok(err)
	if names, err := other.Tables(t.Context(), orders.Namespace); err != nil || len(names) > 0 {
		t.Errorf("another connector gets %q, %v", names, err)
	}
}

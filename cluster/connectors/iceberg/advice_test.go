package iceberg

import (
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a table that only a rebuild repairs has the commands for that in its status. Method: one with repeated records, which then loses
// a file.
func TestRebuildAdvice(t *testing.T) {
	const advice = "`millstream iceberg rm test.orders --yes`"
	w := newWorld(t)
	r := w.record(0, "", `{"n":1}`)
	w.start().deliver(r)
	w.reading = "b"
	a := w.start()
	a.deliver(r)
	a.expectWarning(advice)

	current, _ := w.tables[orders].Snapshot(w.tables[orders].CurrentSnapshotID)
	must(t, w.store.Delete(t.Context(), strings.TrimPrefix(current.ManifestList, root)))
	_, err := w.open("other")
	expectError(t, err, objectstore.ErrNotFound, advice)
	expectError(t, err, objectstore.ErrNotFound, "--reset --topic orders")
	if errors.Is(err, connect.ErrFatal) {
		t.Error("the task does not wait for the file")
	}
}

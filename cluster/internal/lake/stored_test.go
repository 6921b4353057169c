package lake

import (
	"bytes"
	"os"
	"path"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Goal: a pointer keeps its meaning. Method: read the sample, which has every field, and write it again.
func TestStoredPointer(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/iceberg-table-1.json")
	if err != nil {
		t.Fatal(err)
	}
	want := Pointer{
		Form: 1, UUID: "u", Location: "file:///objects/iceberg/c/lake/u", Node: 2, File: "metadata/00004-m.metadata.json", FileBytes: 3,
		Commits: 4, Removing: true, Topics: []string{"a", "b"}, Mode: "upsert", Rows: 5, DataFiles: 6, DeleteFiles: 7, Bytes: 8,
		CommittedMs: 9, NewestMs: 10,
	}
	e := readEntry(definition.Definition{Name: "lake/orders", Body: sample})
	if c := e.change(); !reflect.DeepEqual(e.Pointer, want) || e.Name != orders || c.Kind != "iceberg-table" || c.Name != "lake/orders" ||
		!bytes.Equal(c.Body, bytes.TrimSpace(sample)) {
		t.Errorf("it is read as %+v, and written as %s %s %s", e, c.Kind, c.Name, c.Body)
	}
}

// Goal: the note of a removal keeps its meaning. Method: an empty object with the sample's key must make a sweep delete a late file.
func TestStoredRemoval(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	sample, err := os.ReadFile("../../../tests/stored/testdata/iceberg-removal-1.txt")
	w.ok(err)
	l, note := w.lake(), string(bytes.TrimSpace(sample))
	for _, key := range []string{note, "iceberg/c1/lake/" + path.Base(note) + "/data/late"} {
		w.ok(objectstore.PutBytes(ctx, l.shared, key, nil))
	}
	if w.ok(l.Sweep(ctx)); len(w.files()) > 0 {
		t.Errorf("left: %v", w.files())
	}
}

package lake

import (
	"bytes"
	"os"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/proto/definition"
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

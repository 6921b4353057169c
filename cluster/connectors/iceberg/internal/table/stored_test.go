package table

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"strconv"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

func storedSample(t *testing.T, name string) *iceberg.Metadata {
	t.Helper()
	m := &iceberg.Metadata{}
	sample, err := os.ReadFile("../../../../../tests/stored/testdata/" + name)
	if err == nil {
		err = json.Unmarshal(sample, &m.Properties)
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// Goal: the properties of a reset, a spared snapshot and a pending expiry keep their meaning. Method: the sample of their first format.
func TestStoredProperties(t *testing.T) {
	m := storedSample(t, "iceberg-properties-1.json")
	l, err := ledgerOf(m)
	if err != nil || l.Resets != 5 ||
		!reflect.DeepEqual(l.Offsets["orders/0"], Offset{"id", "f", 3, 4, nil}) || l.String() != m.Properties[ledgerProperty] {
		t.Errorf("the ledger is read as %s: %v", l, err)
	}
	want := sparedSnapshot{"audit", "s3://b/t/metadata/list.avro", "s3://b/t/metadata/1.metadata.json"}
	if got := sparedSnapshots(m); !maps.Equal(got, map[string]sparedSnapshot{"millstream.spared-snapshot-7": want}) {
		t.Errorf("spared: %v", got)
	}
	table := &Table{base: &iceberg.Table{Metadata: m}}
	if err := table.checkExpiry(t.Context()); err != nil || table.unchecked == nil {
		t.Errorf("the expiry is not pending: %v", err)
	}
	m.Properties["millstream.checked-expiry"] = m.Properties["millstream.expiry"]
	if err := table.checkExpiry(t.Context()); err != nil || table.unchecked != nil {
		t.Errorf("after its check: %v, %v", err, table.unchecked)
	}
}

// Goal: a review and the columns of the last commit keep their meaning. Method: the sample of their first format.
func TestStoredReview(t *testing.T) {
	m := storedSample(t, "iceberg-review-1.json")
	m.CurrentSnapshotID = 9
	l := StoredLedger(m)
	columns := columnsOf([]iceberg.Field{{ID: 1, Name: "s", Type: iceberg.Type{Fields: []iceberg.Field{{ID: 2, Name: "b"}}}}}, 2)
	if got, want := reviewOf(m, l.Snapshot), (review{1, 9, true, true}); got != want || l.Columns != columns {
		t.Errorf("the review is read as %+v, and the ledger as %s; the columns are %v", got, l, columns)
	}
}

// Goal: a warning that had no room keeps the subject under which a user may have accepted it. Method: the sample of its first format.
func TestStoredOverflow(t *testing.T) {
	l := StoredLedger(storedSample(t, "iceberg-unstored-1.json"))
	for n := range maxWarnings - 1 {
		l.Warn(strconv.Itoa(n), "differs")
	}
	if l.Warn("raw", "differs"); l.Warnings["more b5332fad"] == "" || len(l.Unstored) != 1 {
		t.Error(l)
	}
	if l.Warn("exact", "differs"); l.Warnings["more b5332fad"] != "" || len(l.Unstored) != 2 {
		t.Errorf("after a further one: %v", l)
	}
}

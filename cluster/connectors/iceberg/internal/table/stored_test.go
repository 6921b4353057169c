package table

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// Goal: the properties of a reset, a spared snapshot and a pending expiry keep their meaning. Method: the sample of their first format.
func TestStoredProperties(t *testing.T) {
	m := &iceberg.Metadata{}
	sample, err := os.ReadFile("../../../../../tests/stored/testdata/iceberg-properties-1.json")
	if err == nil {
		err = json.Unmarshal(sample, &m.Properties)
	}
	if err != nil {
		t.Fatal(err)
	}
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

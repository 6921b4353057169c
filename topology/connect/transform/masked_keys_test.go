package transform_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: a mask that merges or misses the key of a captured change warns, and the remedy does not. Method: a row whose key is an address.
// A record that is no change is the control.
func TestMaskedKeys(t *testing.T) {
	const merges, misses = "may get the same key", "that the key has unmasked"
	for line, want := range map[string]string{
		"MaskPattern":                                                misses,
		"Unwrap || MaskField ; fields=id":                            misses,
		"MaskPattern || MaskPattern$Key":                             merges,
		"Unwrap || MaskField$Key ; fields=id":                        merges,
		"MaskPattern ; hash.key=k || MaskPattern$Key ; hash.key=k":   "",
		"MaskPattern$Key ; hash.key=k || MaskPattern ; hash.key=k":   "",
		"Unwrap || MaskPattern ; fields=cc":                          "",
		"MaskPattern ; patterns=ip || MaskPattern$Key ; patterns=ip": "",
	} {
		key := data.Object{{Name: "id", Value: "ann@example.org"}}
		row := data.Object{key[0], {Name: "cc", Value: key[0].Value}}
		envelope := data.Object{{Name: "before"}, {Name: "after", Value: row}, {Name: "source", Value: data.Object{}}, {Name: "op", Value: "c"}}
		warnings := func(value data.Object) string {
			chain := chainOf(t, line)
			if _, err := chain.Apply(&connect.Record{Topic: "t", Key: data.Value{Tree: key}, Value: data.Value{Tree: value}}); err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			return strings.Join(chain.TakeWarnings(), "\n")
		}
		if got := warnings(envelope); !strings.Contains(got, want) || (got == "") != (want == "") || strings.Contains(got, "\n") {
			t.Errorf("%s warns %q, want %q", line, got, want)
		}
		if got := warnings(row); got != "" {
			t.Errorf("%s warns of a record that is no change: %q", line, got)
		}
	}
}

// Goal: a key of any form that repeats a masked column warns, and the remedy for a number does not. Method: a table of keys.
func TestMaskedKeysOfAnyForm(t *testing.T) {
	const mask = "Unwrap || MaskField ; fields=id"
	const remedy = "Unwrap || Cast ; spec=id:string || Cast$Key ; spec=id:string || MaskPattern ; regex=.+ ; fields=id ; hash.key=k || " +
		"MaskPattern$Key ; regex=.+ ; hash.key=k"
	row := data.Object{{Name: "id", Value: int64(7)}, {Name: "n", Value: int64(7)}}
	envelope := data.Object{{Name: "before"}, {Name: "after", Value: row}, {Name: "source", Value: data.Object{}}, {Name: "op", Value: "c"}}
	for _, c := range []struct {
		line  string
		key   any
		warns bool
	}{
		{mask, row[:1], true},
		{mask, []byte(`{"id":7}`), true},
		{mask + ",n", int64(7), true},
		{"ExtractField$Key ; field=id || " + mask, row[:1], true},
		{"Unwrap || ValueToKey ; fields=n || MaskField ; fields=n", row[:1], true},
		{remedy + " ; fields=id", row, false},
		{mask, nil, false},
		{"Unwrap || MaskField ; fields=n", row[:1], false},
		{"Unwrap || MaskField ; fields=n", int64(7), false},
		{remedy, row[:1], false},
	} {
		chain := chainOf(t, c.line)
		_, err := chain.Apply(&connect.Record{Topic: "t", Key: data.Value{Tree: c.key}, Value: data.Value{Tree: envelope}})
		if got := chain.TakeWarnings(); err != nil || (len(got) > 0) != c.warns {
			t.Errorf("%s with the key %v: %q, %v", c.line, c.key, got, err)
		}
	}
}

// Goal: deletions that Unwrap drops count as asked for only if a setting names them. Method: a delete event.
func TestDeletionsDroppedByName(t *testing.T) {
	row := data.Object{{Name: "id", Value: int64(7)}}
	envelope := data.Object{{Name: "before", Value: row}, {Name: "after"}, {Name: "source", Value: data.Object{}}, {Name: "op", Value: "d"}}
	for setting, want := range map[string]bool{"drop.tombstones=true": false, "delete.tombstone.handling.mode=drop": true} {
		chain := chainOf(t, "Unwrap ; "+setting)
		keep, err := chain.Apply(&connect.Record{Topic: "t", Value: data.Value{Tree: envelope}})
		if keep || err != nil || chain.DroppedByName() != want {
			t.Errorf("%s: kept %t, by name %t, %v", setting, keep, chain.DroppedByName(), err)
		}
	}
}

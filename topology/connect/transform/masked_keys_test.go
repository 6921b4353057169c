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
	const merges, misses = "may get the same key", `masks field "id" in the value, but the key`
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

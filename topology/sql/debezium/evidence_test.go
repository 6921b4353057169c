package debezium

import (
	"testing"

	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Goal: no record causes a panic, and one record shows at most one key. Method: fuzzing.
func FuzzEvidence(f *testing.F) {
	f.Add([]byte(`{"id":1}`), []byte(`{"op":"c","after":{"c":"NL ","at":1767225600000}}`))
	f.Add([]byte(`{"id`), []byte(`{"c":"`))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		e := New(convert.Auto(nil)).Evidence("t", []source.Record{{Key: key, Value: value}})
		if e.Padded("c", false) && e.Units("c") != nil || len(e.Keys) > 1 {
			t.Errorf("%+v", e)
		}
	})
}

package registry

import (
	"testing"

	"github.com/millstream-io/millstream/state/schema"
)

// Goal: a full registry refuses only new versions. Method: one that holds a version of 6 bytes.
func TestSchemasFitIntoMemory(t *testing.T) {
	const version = `{"subject":"a","version":1,"id":1,"schema":"\"int\""`
	key := []byte(`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`)
	f := &fold{Registry: schema.New(nil), bytesAtMost: 100}
	if err := f.Apply(schema.Row{Key: key, Value: []byte(version + "}")}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		value string
		most  int64
		fits  bool
	}{{version + "}", 12, true}, {version + "}", 11, false}, {version + `,"deleted":true}`, 1, true}, {"", 1, true}} {
		if err := f.checkRoom([]schema.Row{{Key: key, Value: []byte(c.value)}}, c.most); (err == nil) != c.fits {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

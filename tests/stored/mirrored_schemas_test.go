package stored

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// mirroredSchemaRows are the keys and values with which the first build with mirrors stored a copy, and then its release.
var mirroredSchemaRows = [][2]string{
	{
		`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`,
		`{"subject":"a","version":1,"id":7,"schema":"\"int\"","deleted":false,"mirroredFrom":"00112233445566ff"}`,
	},
	{`{"keytype":"NOOP","magic":0}`, `{"highestId":9}`},
	{
		`{"keytype":"NOOP","subject":"millstream.mirror.old","magic":0}`,
		`{"mirroring":{"incarnation":18446744073709551615,"origin":"00112233445566ff","position":12,"stopped":"why"}}`,
	},
	{
		`{"keytype":"NOOP","subject":"millstream.mirror.old","magic":0}`,
		`{"mirroring":{"incarnation":18446744073709551615,"origin":"00112233445566ff","position":12,"released":true}}`,
	},
}

// Goal: a registry that a mirror of an earlier build has written is locked until its release, and knows which versions are copies.
// Method: its rows, with and without the last.
func TestStoredMirroredSchemas(t *testing.T) {
	for rows, want := range map[int]string{
		3: "[{old 18446744073709551615 00112233445566ff 12 why false}] 0 42205 1",
		4: "[{old 18446744073709551615 00112233445566ff 12  true}] 10 0 1",
	} {
		r := schema.New(languages.All())
		for _, row := range mirroredSchemaRows[:rows] {
			if err := r.Apply(schema.Row{Key: []byte(row[0]), Value: []byte(row[1])}); err != nil {
				t.Fatal(err)
			}
		}
		next, _, err := r.Register(schema.Version{Subject: "new", Schema: schema.Schema{Text: `"long"`}})
		found, _ := r.Copy("old", 1, schema.Snapshot{Origin: "00112233445566ff"}, func(string) bool { return false })
		if got := fmt.Sprint(r.Mirrorings(), next.ID, schema.CodeOf(err), len(found.Absent)); got != want {
			t.Errorf("after %d rows: got %s, want %s", rows, got, want)
		}
	}
}

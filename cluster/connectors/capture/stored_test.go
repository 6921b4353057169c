package capture

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: no stored field of a table's sync state is lost or renamed. Method: read a sample, and write it again.
func TestStoredSyncState(t *testing.T) {
	// No release has stored how far a comparison had got. Such a comparison begins again.
	withoutProgress := strings.NewReplacer(`"next":18446744073709551614,`, "", `,"missing":6,"surplus":7,"different":8,"doubt":"a trim"`, "",
		`"comparing":{"different":1,"sample":[4294967295],"incomplete":true},`, "")
	for _, sample := range []string{
		"capture-state-1.json", "capture-state-2.json", "capture-compared-1.json", "capture-compared-2.json", "capture-compared-3.json",
		"capture-compared-4.json",
	} {
		want, err := os.ReadFile("../../../tests/stored/testdata/" + sample)
		if err != nil {
			t.Fatal(err)
		}
		var state syncState
		if err := json.Unmarshal(want, &state); err != nil {
			t.Fatal(err)
		}
		want = []byte(withoutProgress.Replace(string(want)))
		if got, err := json.Marshal(state); err != nil || !bytes.Equal(got, bytes.TrimSpace(want)) {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}

// Goal: a later build does not take unchanged settings for changed ones. Method: the digest of the defaults stays.
func TestStoredRecordsDigest(t *testing.T) {
	c, _ := connect.Settle(Keys("1"), connect.Config{"database.hostname": "a"})
	if got := recordsDigest(c); got != "12v06f2z6ymd" {
		t.Errorf("got %s", got)
	}
}

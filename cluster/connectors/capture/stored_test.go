package capture

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: no stored field of a table's sync state is lost or renamed. Method: read a sample, and write it again.
func TestStoredSyncState(t *testing.T) {
	for _, sample := range []string{"capture-state-1.json", "capture-state-2.json", "capture-compared-1.json", "capture-compared-2.json"} {
		want, err := os.ReadFile("../../../tests/stored/testdata/" + sample)
		if err != nil {
			t.Fatal(err)
		}
		var state syncState
		if err := json.Unmarshal(want, &state); err != nil {
			t.Fatal(err)
		}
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

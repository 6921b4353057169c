package capture

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
)

// Goal: no stored field of a table's sync state is lost or renamed. Method: read a sample, and write it again.
func TestStoredSyncState(t *testing.T) {
	want, err := os.ReadFile("../../../tests/stored/testdata/capture-state-1.json")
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

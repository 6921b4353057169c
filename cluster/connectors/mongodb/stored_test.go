package mongodb

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
)

// Goal: no stored field of the last read writes is lost or renamed. Method: read a sample, and write it again.
func TestStoredLastRead(t *testing.T) {
	want, err := os.ReadFile("../../../tests/stored/testdata/mongodb-read-1.json")
	var n note
	if err != nil || !n.parse(string(want)) {
		t.Fatalf("%s: %v", want, err)
	}
	if got, err := json.Marshal(n); err != nil || !bytes.Equal(got, bytes.TrimSpace(want)) {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

package worker

import (
	"encoding/json"
	"os"
	"testing"
)

// Goal: stored requests for comparisons are not lost. Method: read a sample of a definition.
func TestStoredCompares(t *testing.T) {
	sample, err := os.ReadFile("../../tests/stored/testdata/connector-compares-1.json")
	if err != nil {
		t.Fatal(err)
	}
	var d stored
	if err := json.Unmarshal(sample, &d); err != nil || d.Compares["public.orders"] != 1798820000000 {
		t.Errorf("got %v, %v", d.Compares, err)
	}
}

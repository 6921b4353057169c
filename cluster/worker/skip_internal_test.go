package worker

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/runner"
)

// Goal: a sink's stored skips are not lost. Method: read a sample of its definition.
func TestStoredSkips(t *testing.T) {
	sample, err := os.ReadFile("../../tests/stored/testdata/connector-skips-1.json")
	if err != nil {
		t.Fatal(err)
	}
	var d stored
	if err := json.Unmarshal(sample, &d); err != nil || !slices.Equal(d.Skips, []runner.Skip{{TopicID: "AQ", Partition: 2, Offset: 41}}) {
		t.Errorf("got %v, %v", d.Skips, err)
	}
}

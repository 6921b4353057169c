package worker

import (
	"os"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a stored sink tells its topic from a later one. Method: a sample of its definition, and two ids.
func TestStoredCopies(t *testing.T) {
	sample, err := os.ReadFile("../../tests/stored/testdata/connector-copied-1.json")
	if err != nil {
		t.Fatal(err)
	}
	d := readDefinition(definition.Definition{Body: sample})
	for id, want := range map[record.TopicID]bool{{}: false, {1}: true} {
		if d.recreated(&placement.Table{Topics: map[string]*placement.Topic{"t": {ID: id}}}, "t") != want {
			t.Errorf("id %s: want %t", id, want)
		}
	}
}

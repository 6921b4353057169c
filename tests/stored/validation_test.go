package stored

import (
	"encoding/hex"
	"testing"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

// Goal: a topic that validates schema ids goes on doing so, by the same strategies. Method: a stored snapshot of the metadata.
func TestStoredSchemaValidation(t *testing.T) {
	snapshot, err := hex.DecodeString(fileLines(t, "testdata/schema-validation-15.hex")[0])
	if err != nil {
		t.Fatal(err)
	}
	m := meta.New()
	if err := m.Restore(snapshot); err != nil {
		t.Fatal(err)
	}
	want := config.Validation{Key: config.TopicNameStrategy, Value: config.TopicRecordNameStrategy}
	if got := m.Table().Topics["orders"].Config.Validation; got == nil || *got != want || m.Table().Tiered {
		t.Errorf("the topic validates by %+v, want %+v; tiered: %t", got, want, m.Table().Tiered)
	}
}

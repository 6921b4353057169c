package statements

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: stored schemas, labels and dropped columns keep their meaning and their form. Method: look names up in a catalog of samples,
// and encode it again.
func TestStoredLabels(t *testing.T) {
	text, err := os.ReadFile("../../tests/stored/testdata/sql-labels-1.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	c := readCatalog([]definition.Definition{{Name: "a", Body: lines[0]}, {Name: "b", Body: lines[1]}, {Name: "c", Body: lines[2]}})
	eu := syntax.Name{Text: "eu"}
	s, log := c.withName(eu, syntax.Name{Text: "orders"}), c.holder("log")
	if log == nil || !slices.Equal(log.Dropped, []string{"gone"}) {
		t.Fatalf("the stream is %+v", log)
	}
	if s == nil || c.schema(eu) == nil || c.withName(eu, syntax.Name{Text: "draft"}) != nil || s.Label.Comments["n"] != "How many" {
		t.Fatalf("the table is %+v in the schema %+v", s, c.schema(eu))
	}
	for i, b := range []*body{{Version: 1, Schema: c.schema(eu)}, {Version: 1, Source: s}, {Version: 1, Source: log}} {
		if again := encode(b); !bytes.Equal(again, lines[i]) {
			t.Errorf("got  %s\nwant %s", again, lines[i])
		}
	}
}

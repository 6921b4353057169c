package statements

import (
	"bytes"
	"os"
	"testing"

	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: stored schemas and labels keep their meaning and their form. Method: look names up in a catalog of samples, and encode it again.
func TestStoredLabels(t *testing.T) {
	text, err := os.ReadFile("../../tests/stored/testdata/sql-labels-1.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	c, eu := readCatalog([]definition.Definition{{Name: "a", Body: lines[0]}, {Name: "b", Body: lines[1]}}), syntax.Name{Text: "eu"}
	s := c.withName(eu, syntax.Name{Text: "orders"})
	if s == nil || c.schema(eu) == nil || c.withName(eu, syntax.Name{Text: "draft"}) != nil || s.Label.Comments["n"] != "How many" {
		t.Fatalf("the table is %+v in the schema %+v", s, c.schema(eu))
	}
	for i, b := range []*body{{Version: 1, Schema: c.schema(eu)}, {Version: 1, Source: s}} {
		if again := encode(b); !bytes.Equal(again, lines[i]) {
			t.Errorf("got  %s\nwant %s", again, lines[i])
		}
	}
}

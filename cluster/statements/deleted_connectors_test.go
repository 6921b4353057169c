package statements

import (
	"bytes"
	"os"
	"testing"

	"github.com/millstream-io/millstream/proto/definition"
)

// Goal: the list of a deleted connector's topics keeps its stored form. Method: the sample is read and written back.
func TestStoredUncapturedTopics(t *testing.T) {
	sample, err := os.ReadFile("../../tests/stored/testdata/sql-uncaptured-1.json")
	if err != nil {
		t.Fatal(err)
	}
	e := &Engine{ports: Ports{Definitions: func(string) ([]definition.Definition, <-chan struct{}) {
		return []definition.Definition{{Name: "0", Version: 7, Body: sample}}, nil
	}}}
	u := e.uncapturedTopics()
	if got := u.changesTo(u.byTopic); len(got) != 1 || got[0].Expect != 7 || !bytes.Equal(got[0].Body, bytes.TrimSpace(sample)) {
		t.Errorf("it is written back as %+v", got)
	}
}

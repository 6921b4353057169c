package exec

import (
	"bytes"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a program gets what identifies a record, and may echo it. Method: an input line is parsed as a response.
func TestEchoOfIdentity(t *testing.T) {
	line := appendRecord(nil, &connect.Record{Topic: "t", Digest: "d"}, "~h")
	if _, err := parseLine(line); err != nil || !bytes.Contains(line, []byte(`"history":"~h","digest":"d"`)) {
		t.Errorf("%s: %v", line, err)
	}
}

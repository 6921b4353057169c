package history

import (
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: digests never change, and differ between records. Method: a sample, and records that differ little.
func TestDigest(t *testing.T) {
	v, seen := []byte("v"), map[string]bool{}
	got := Digest(&record.Record{TimestampMs: 1, Value: v, Headers: []record.Header{{Key: "h", Value: []byte{}}}})
	if got != "174fb1d5ec5d0c41" {
		t.Error(got)
	}
	for _, r := range []record.Record{{}, {TimestampMs: 1}, {Key: v}, {Value: v}, {Value: []byte{}}, {Headers: []record.Header{{Key: "v"}}}} {
		if seen[Digest(&r)] {
			t.Errorf("%+v has the digest of another", r)
		}
		seen[Digest(&r)] = true
	}
}

package worker

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: ranges hold exactly the offsets that were added, and never touch. Method: seeded additions against a map.
func TestOffsetRanges(t *testing.T) {
	const size = 60
	for seed := range uint64(50) {
		random, want := rand.New(rand.NewPCG(seed, 1)), map[record.Offset]bool{}
		var ranges offsetRanges
		for start := range record.Offset(size / 2) {
			a, b := record.Offset(random.IntN(size)), record.Offset(random.IntN(size))
			ranges, want[a], want[b] = ranges.with([]record.Offset{a, b}, start), true, true
			for o := start; o < size; o++ {
				if ranges.has(o) != want[o] || want[ranges.skip(o)] {
					t.Fatalf("seed %d: offset %d in %v, want %v", seed, o, ranges, want[o])
				}
			}
		}
	}
}

// Goal: version 1 stays readable, and a later one is rejected. Method: the stored sample, also with another version.
func TestStoredResentOffsets(t *testing.T) {
	sample, err := os.ReadFile("../../tests/stored/testdata/connector-resent-1.json")
	if err != nil {
		t.Fatal(err)
	}
	read := func(body []byte) (resentOffsets, error) {
		topic := &placement.Topic{}
		stored := definition.Definition{Kind: "connector-resent", Name: topic.ID.String(), Body: body}
		return readResent(&placement.Table{Definitions: map[string][]definition.Definition{stored.Kind: {stored}}}, topic)
	}
	if r, err := read(sample); err != nil || fmt.Sprint(r.Attempted, r.Sent) != "map[0:[[0 3] [7 8]] 2:[[5 6]]] map[0:[[0 3]] 2:[]]" {
		t.Errorf("got %+v, %v", r, err)
	}
	if _, err := read(bytes.Replace(sample, []byte(":1,"), []byte(":2,"), 1)); fault.CodeOf(err) != fault.UnsupportedVersion {
		t.Errorf("version 2 gives %v", err)
	}
}

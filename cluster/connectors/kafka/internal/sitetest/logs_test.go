package sitetest

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the check of frames finds each breach of the contract. Method: a good frame for a log that ends at 5, and one change at a time.
func TestCheckFrameFindsBreaches(t *testing.T) {
	for name, change := range map[string]func(record.Batch){
		"":                func(record.Batch) {},
		"below the end":   func(b record.Batch) { b.SetBaseOffset(4) },
		"a producer":      func(b record.Batch) { b.StampProducer(1, 0, 0) },
		"a transaction":   func(b record.Batch) { b.StampTransactional(record.NoProducer, -1, record.NoSequence) },
		"a bad checksum":  func(b record.Batch) { b[len(b)-1]++ },
		"a length beyond": func(b record.Batch) { b[11]++ },
	} {
		b := NewBatch(t, record.CodecNone, 7, Words("a b")...)
		change(b)
		if _, err := CheckFrame(slices.Concat(make([]byte, mirror.FrameRoom), []byte(b)), 5); (err == nil) != (name == "") {
			t.Errorf("%q: %v", name, err)
		}
	}
}

package record_test

import (
	"math/rand/v2"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the checker takes what compaction has left of a batch, and no record beyond its offsets. Method: filter seeded batches, and then
// shorten their range to just before the last record.
func TestCheckerTakesGaps(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var builder record.Builder
		for i := range 2 + random.IntN(20) {
			r := record.Record{TimestampMs: int64(i), Value: make([]byte, random.IntN(9))}
			if random.IntN(3) == 0 {
				r.Headers = []record.Header{{Key: "h"}}
			}
			if err := builder.Append(&r); err != nil {
				t.Fatal(err)
			}
		}
		var last record.Offset
		b, _, err := new(record.Filter).Append(nil, builder.Frame(), 0, func(r record.Record) bool {
			stays := r.Offset == 1 || r.Offset > 1 && random.IntN(2) == 0
			if stays {
				last = r.Offset
			}
			return stays
		})
		has, checkErr := new(record.Checker).Check(b, 0)
		if err != nil || checkErr != nil || has.OldestMs != 1 || has.NewestMs != int64(last) {
			t.Fatalf("%+v, %v, %v", has, err, checkErr)
		}
		const lowByteOfLastOffsetDelta = 26
		b[lowByteOfLastOffsetDelta] = byte(last - 1)
		if _, err := new(record.Checker).Check(b, 0); err == nil {
			t.Fatalf("offset %d passes in %s", last, record.Batch(b))
		}
	}
}

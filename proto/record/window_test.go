package record_test

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a reader with little memory holds little, and yields the records and errors of one that holds all. Method: seeded batches of 3 MB
// in each codec, also with a count that is one too low or too high.
func TestWindowsEqualTheWholeBatch(t *testing.T) {
	const records, countAt = 3000, record.HeaderSize - 4
	for _, codec := range []record.Codec{record.CodecGzip, record.CodecSnappy, record.CodecLZ4, record.CodecZstd} {
		var b record.Builder
		rng := rand.New(rand.NewPCG(uint64(codec), 1))
		for i := range records {
			r := record.Record{TimestampMs: rng.Int64N(1000), Value: bytes.Repeat([]byte{byte(i)}, rng.IntN(2000))}
			if rng.IntN(3) == 0 {
				r.Key, r.Headers = []byte("k"), []record.Header{{Key: "h", Value: []byte{byte(i)}}}
			}
			if err := b.Append(&r); err != nil {
				t.Fatal(err)
			}
		}
		batch, err := b.Build(0, codec)
		if err != nil {
			t.Fatal(err)
		}
		for _, count := range []uint32{records - 1, records, records + 1} {
			binary.BigEndian.PutUint32(batch[countAt:], count)
			want, whole, wantErr := readWithin(batch, record.MaxDecompressedBytes)
			got, held, err := readWithin(batch, 0)
			if !reflect.DeepEqual(got, want) || (err == nil) != (count == records) || (wantErr == nil) != (count == records) {
				t.Errorf("%s, count %d: %d records and %v, want %d and %v", codec, count, len(got), err, len(want), wantErr)
			}
			if held > 600<<10 || whole < 2<<20 {
				t.Errorf("%s: %d of %d bytes were held", codec, held, whole)
			}
		}
	}
}

func readWithin(b record.Batch, most int) (all []record.Record, held int, err error) {
	var r record.Reader
	if err := r.OpenWithin(b, most); err != nil {
		return nil, 0, err
	}
	for rec := (record.Record{}); r.Next(&rec); {
		all, held = append(all, rec), max(held, r.Held())
	}
	return all, held, r.Err()
}

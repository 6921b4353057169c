package record

import (
	"bytes"
	"testing"
)

// Goal: an erased record is gone or a tombstone, all else stays, and to erase again changes no byte. Method: some patterns with
// every codec, after other bytes; compare with the records of the whole.
func TestAppendErased(t *testing.T) {
	patterns := map[string]func(Record) Erasure{
		"in turn":    func(r Record) Erasure { return Erasure(r.Offset % 3) },
		"none":       func(Record) Erasure { return NotErased },
		"all":        func(Record) Erasure { return ErasedWhole },
		"all values": func(Record) Erasure { return ErasedButKey },
	}
	var f Filter
	for _, c := range allCodecs {
		b := logged(t, c, sample(300))
		for name, how := range patterns {
			var want []Record
			for r, err := range b.Records(0) {
				if err != nil {
					t.Fatal(err)
				}
				if how(r) == ErasedButKey {
					r.Value, r.Headers = nil, nil
				}
				if how(r) != ErasedWhole {
					want = append(want, r)
				}
			}
			out, err := f.AppendErased([]byte("before"), b, 0, how)
			n := Batch(bytes.TrimPrefix(out, []byte("before")))
			if err != nil || n.BaseOffset() != 500 || n.LastOffset() != 799 || int(n.Count()) != len(want) {
				t.Fatalf("%s, %s: %s, %v", c, name, n, err)
			}
			if len(want) > 0 {
				compare(t, n, want)
				sameHeader(t, n, b)
			}
			if again, err := f.AppendErased(nil, n, 0, how); err != nil || !bytes.Equal(again, n) {
				t.Errorf("%s, %s: the second time %s became %s, %v", c, name, n, Batch(again), err)
			}
		}
	}
}

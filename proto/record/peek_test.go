package record

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// checkPeekKeys peeks before each record of a batch, and compares the keys with those that Next then returns.
func checkPeekKeys(t *testing.T, b Batch, most int) {
	t.Helper()
	var r Reader
	if r.Open(b, 1<<20) != nil {
		return
	}
	var keys [][]byte
	peeked := [][][]byte{r.PeekKeys(nil, most)}
	for rec := (Record{}); r.Next(&rec); {
		keys, peeked = append(keys, rec.Key), append(peeked, r.PeekKeys(nil, most))
	}
	for i, got := range peeked {
		want := slices.DeleteFunc(slices.Clone(keys[i:min(i+most, len(keys))]), func(key []byte) bool { return key == nil })
		if r.Err() != nil { // the damage may come after a key
			got = got[:min(len(got), len(want))]
		}
		if !slices.EqualFunc(got, want, sameBytes) {
			t.Fatalf("before record %d, the next %d keys are %q, want %q", i, most, got, want)
		}
	}
}

// Goal: PeekKeys returns the keys that follow, also of a damaged batch. Method: seeded batches of each codec, half with a changed byte.
func TestPeekKeys(t *testing.T) {
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 0))
		b := build(t, allCodecs[rng.IntN(len(allCodecs))], 0, sample(1+rng.IntN(40)))
		if seed%2 == 1 {
			b[HeaderSize+rng.IntN(len(b)-HeaderSize)] = byte(rng.Uint32())
		}
		checkPeekKeys(t, b, rng.IntN(10))
	}
}

func FuzzPeekKeys(f *testing.F) {
	seeds(f)
	f.Fuzz(func(t *testing.T, b []byte) { checkPeekKeys(t, b, 4) })
}

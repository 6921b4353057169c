package state

import (
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

// Goal: the derived sum is the one that reading every byte gives, and damage that came after the seal does not fit it. Method:
// frames of random bytes, with sizes at the border and of every magnitude.
func TestFrameSum(t *testing.T) {
	source := rand.NewChaCha8([32]byte{1})
	random := rand.New(source)
	sizes := []int{FrameRoom, derivedFrom - 1, derivedFrom, derivedFrom + 1, 1<<20 + frameAtCRC + 4, 17 << 20}
	for i := range 200 {
		sizes = append(sizes, FrameRoom+random.IntN(1<<(i%21)))
	}
	for _, size := range sizes {
		e := Entry{Index: random.Uint64(), Type: EntryRecords, Frame: make([]byte, size)}
		_, _ = source.Read(e.Frame) // never fails
		e.Seal()
		if got, want := FrameSum(e.Frame), crc32.Checksum(e.Frame, castagnoli); got != want {
			t.Fatalf("%d bytes: %08x, want %08x", size, got, want)
		}
		e.Frame[size-1] ^= 1
		if size >= derivedFrom && FrameSum(e.Frame) == crc32.Checksum(e.Frame, castagnoli) {
			t.Fatalf("%d bytes: the sum covers damage up", size)
		}
	}
}

func BenchmarkFrameSum(b *testing.B) {
	frame := make([]byte, 2*derivedFrom-1)
	for b.Loop() {
		FrameSum(frame)
	}
}

package engine

import (
	"testing"
	"unsafe"
)

// Goal: a buffer fits direct writes at every size, and a node with small groups pays for no huge page.
// Method: sizes around each border, one after the other; what is kept is looked at.
func TestGroupBuffer(t *testing.T) {
	var g groupBuffer
	for _, c := range []struct{ size, kept int64 }{
		{frameBlock, hugeFrom}, {hugeFrom, hugeFrom}, {hugeFrom + frameBlock, hugePage}, {frameBlock, hugePage},
		{keptBuffer + frameBlock, hugePage}, {hugePage + frameBlock, keptBuffer},
	} {
		b := g.take(c.size)
		at := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
		if int64(len(b)) != c.size || at%frameBlock != 0 || int64(len(g.kept)) != c.kept {
			t.Errorf("for %d bytes: %d at %#x, and %d kept; want %d kept", c.size, len(b), at, len(g.kept), c.kept)
		}
	}
}

package engine

import "unsafe"

const (
	hugePage   = 2 << 20
	hugeFrom   = 128 << 10 // a group of this size is worth a huge page
	keptBuffer = 4 << 20   // the largest buffer that is kept for the next group
)

// alignedMemory returns size bytes of zeros that begin at a multiple of to, a power of two.
func alignedMemory(size, to int64) []byte {
	b := make([]byte, size+to)
	skip := int64(-uintptr(unsafe.Pointer(unsafe.SliceData(b))) % uintptr(to))
	return b[skip : skip+size : skip+size]
}

// groupBuffer is the buffer in which a group is assembled.
type groupBuffer struct{ kept []byte }

// take returns n bytes that begin at a multiple of frameBlock. They are valid until the next call.
func (g *groupBuffer) take(n int64) []byte {
	switch {
	case n <= int64(len(g.kept)):
	case n > keptBuffer:
		return alignedMemory(n, frameBlock)
	case n > hugeFrom:
		g.kept = hugeMemory(int(alignUp(n, hugePage)))
	default:
		g.kept = alignedMemory(hugeFrom, frameBlock)
	}
	return g.kept[:n]
}

package state

import (
	"encoding/binary"
	"hash/crc32"
)

// derivedFrom is the frame size from which deriving the checksum is cheaper than reading the frame.
const derivedFrom = 8 << 10

// FrameSum is the CRC-32C of all bytes of a sealed frame. For a large one it follows from the checksum in the header, and the
// payload is not read: so it is the sum of the frame as it was sealed.
func FrameSum(f []byte) uint32 {
	if len(f) < derivedFrom {
		return crc32.Checksum(f, castagnoli)
	}
	// The two sums differ by what the checksum field adds, carried through the bytes after it.
	const behind = frameAtCRC + 4
	added := crc32.Checksum(f[:frameAtCRC], castagnoli) ^ crc32.Checksum(f[:behind], castagnoli)
	for n, k := len(f)-behind, 0; n > 0; n, k = n>>1, k+1 {
		if n&1 != 0 {
			added = product(added, carriers[k])
		}
	}
	return added ^ binary.BigEndian.Uint32(f[frameAtCRC:])
}

// carriers[k] carries a sum through 2^k bytes: it is x^(8·2^k) modulo the polynomial. The highest bit stands for x^0.
var carriers = func() (c [32]uint32) {
	c[0] = 1 << (31 - 8)
	for k := 1; k < len(c); k++ {
		c[k] = product(c[k-1], c[k-1])
	}
	return c
}()

// product multiplies two polynomials modulo that of CRC-32C.
func product(a, b uint32) (p uint32) {
	for ; a != 0; a <<= 1 {
		p ^= b & -(a >> 31)
		b = b>>1 ^ crc32.Castagnoli&-(b&1)
	}
	return p
}

package uncleared

import (
	"strings"
	"unsafe"
)

// Bytes returns n bytes with arbitrary old content. Each byte must be overwritten before it is read.
func Bytes(n int) []byte {
	if n == 0 {
		return []byte{}
	}
	var b strings.Builder // the one allocation of the standard library that does not clear
	b.Grow(n)
	_ = b.WriteByte(0) // never fails; an empty string would have no address
	return unsafe.Slice(unsafe.StringData(b.String()), n)
}
